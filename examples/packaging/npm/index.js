// Give this path to loadExtension() of any connection, once, before you open your database.
exports.path = require('node:path').join(__dirname, 'native', 'tanist.so');
