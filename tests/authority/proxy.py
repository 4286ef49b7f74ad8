"""proxy.py FILE: passes requests from port 9001 to the S3 server. Each gets one of the faults that
FILE names at that moment, at random. Prints one line for each request."""
import http.client
import http.server
import os
import pathlib
import random
import sys
import time

last = {}  # by path and method: the last answer of 200


class Proxy(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def forward(self, body):
        server = http.client.HTTPConnection("127.0.0.1", 9000)
        server.request(self.command, self.path, body or None, dict(self.headers))
        reply = server.getresponse()
        return reply.status, reply.getheader("ETag", ""), reply.read()

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = random.choice(pathlib.Path(sys.argv[1]).read_text().split() or ["none"])
        os.write(1, f"{self.command} {fault}\n".encode())
        key = self.path, self.command
        time.sleep({"far": 0.05, "slow": 0.3, "late": 2}.get(fault, 0))
        if fault == "twice":
            self.forward(body)
        if fault == "throttled":
            answer = 503, "", b"<Error><Code>SlowDown</Code></Error>"
        elif fault == "full" and self.command == "PUT":
            answer = 507, "", b"<Error><Code>StorageFull</Code></Error>"
        elif fault == "repeated" and key in last:
            answer = last[key]
        else:
            answer = self.forward(body)
        if fault == "no_reply":
            self.close_connection = True
            return
        # The signature covers the condition, so it cannot be removed on the way.
        if answer[0] == 412 and fault.startswith("ignores_") and fault[8:] in self.headers:
            answer = last[key]
        status, etag, content = answer
        if status == 200:
            last[key] = answer
        self.send_response_only(status)
        self.send_header("ETag", etag)
        self.send_header("Content-Length", len(content))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_DELETE = relay


proxy = http.server.ThreadingHTTPServer(("", 9001), Proxy)
proxy.handle_error = lambda *_: None  # killed clients break their connections
proxy.serve_forever()
