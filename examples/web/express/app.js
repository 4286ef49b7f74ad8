// node app.js /path/to/tanist.so
const {hostname} = require('node:os');
const {DatabaseSync} = require('node:sqlite');
const express = require('express');
const tanist = require('./tanist_middleware');

new DatabaseSync(':memory:', {allowExtension: true}).loadExtension(process.argv[2]);
const db = new DatabaseSync('/srv/app.db', {timeout: 5000});
const insert = db.prepare('INSERT INTO notes(text) VALUES (?)');
const count = db.prepare('SELECT count(*) AS n FROM notes');
const summary = () => `${count.get().n} notes on ${hostname()}\n`;

express()
  .use(tanist(db), express.urlencoded())
  .get('/', (request, response) => response.send(summary()))
  .post('/', (request, response) => {
    response.commit(() => request.body.texts.split(' ').forEach(text => insert.run(text)));
    response.send(summary());
  })
  .listen(8000);
