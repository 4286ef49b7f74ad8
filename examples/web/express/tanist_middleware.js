// Lets every machine take every request: docs/tasks/web-applications.md. Use it before any body
// parser. `db` is a DatabaseSync of node:sqlite. Handlers write in `response.commit(() => ...)`.
const http = require('node:http');
const {pipeline} = require('node:stream');
const {setTimeout: sleep} = require('node:timers/promises');

const APP_PORT = 8000;  // of this application, on every machine
const WAIT_MS = 1000;

module.exports = db => {
  const pragma = name => Object.values(db.prepare(`PRAGMA ${name}`).get())[0];

  function position() {
    try {
      return pragma('tanist_position');
    } catch {
      return 'unknown';
    }
  }

  // PRAGMA tanist_wait would stop the event loop. So would the position of a fenced node.
  async function hasOwnWrite(request) {
    const wanted = /(?:^|; )tanist=(?:(\d+):(\d+)|unknown)/.exec(request.headers.cookie ?? '');
    if (!wanted || pragma('tanist_role') === 'primary') return true;
    for (const end = performance.now() + WAIT_MS; performance.now() < end; await sleep(2)) {
      if (!wanted[1] || pragma('tanist_role') !== 'replica') return false;
      const [epoch, lsn] = position().split(':').map(Number);
      if (epoch >= wanted[1] && lsn >= wanted[2]) return true;
    }
    return false;
  }

  function forward(request, response) {
    const host = URL.parse(pragma('tanist_primary'))?.hostname;
    if (!host || request.headers['tanist-forwarded']) {
      return response.status(503).send('There is no primary now. Nothing was done.\n');
    }
    const primary = http.request(`http://${host}:${APP_PORT}`, {
      method: request.method, path: request.originalUrl, signal: AbortSignal.timeout(30000),
      headers: {...request.headers, 'tanist-forwarded': '1'},
    }, answer => pipeline(answer, response.writeHead(answer.statusCode, answer.headers), () => {}));
    request.pipe(primary).on('error', () => {
      if (response.headersSent) return response.destroy();
      response.status(502).send('The primary did not answer. It may have done it.\n');
    });
  }

  // One COMMIT, so one wait for the replica. `write` must not await: requests share the connection.
  function commit(response, write) {
    db.exec('BEGIN IMMEDIATE');
    try {
      write();
      db.exec('COMMIT');
    } finally {
      if (db.isTransaction) db.exec('ROLLBACK');
    }
    const at = position();  // the write has happened, so the request must not fail
    response.cookie('tanist', at, {httpOnly: true, encode: String, ...(at === 'unknown' && {maxAge: 60000})});
  }

  return async (request, response, next) => {
    const reads = ['GET', 'HEAD', 'OPTIONS'].includes(request.method);
    const here = reads ? await hasOwnWrite(request) : pragma('tanist_role') === 'primary';
    if (!here) return forward(request, response);
    response.commit = write => commit(response, write);
    next();
  };
};
