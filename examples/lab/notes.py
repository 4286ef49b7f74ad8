"""notes.py DATABASE: an application that knows nothing of Tanist. POST stores a note, GET counts."""
import http.server
import socket
import sqlite3
import sys


class Notes(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.db = sqlite3.connect(sys.argv[1], isolation_level=None)
        super().handle()
        self.db.close()

    def do_GET(self):
        self.answer(200, self.db.execute("SELECT count(*) FROM notes").fetchone()[0])

    def do_POST(self):
        text = self.rfile.read(int(self.headers["Content-Length"])).decode()
        try:
            self.db.execute("INSERT INTO notes(text) VALUES (?)", [text])
            self.answer(201, "stored")
        except sqlite3.Error as error:
            # A refused write has not begun. After any other error it may have happened.
            refused = error.sqlite_errorcode & 0xFF in (sqlite3.SQLITE_READONLY, sqlite3.SQLITE_BUSY)
            self.answer(503 if refused else 500, error)

    def answer(self, code, text):
        body = f"{text}\n".encode()
        self.send_response_only(code)
        self.send_header("Machine", socket.gethostname())
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


http.server.ThreadingHTTPServer(("", 8000), Notes).serve_forever()
