#!/bin/bash
# curl 7.88.1: --aws-sigv4 signs the query as it is written. Signature Version 4 sorts and encodes it first.
# So three spellings of one S3 listing get three signatures, and a server can accept only one of them. Its answer,
# SignatureDoesNotMatch, sends people to check their key. Tanist writes every query sorted and encoded.
. "$(dirname "$0")/box.sh"
debian curl=7.88.1-10+deb12u15 libcurl4=7.88.1-10+deb12u15
cat >signatures.py <<'END'
import http.server, subprocess, threading

class Echo(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.headers['Authorization'].encode())
    def log_message(self, *_): pass

server = http.server.HTTPServer(('127.0.0.1', 0), Echo)
threading.Thread(target=server.serve_forever, daemon=True).start()

def signature(query):
    return subprocess.check_output(['curl', '-sf', '--aws-sigv4', 'aws:amz:us-east-1:s3', '--user', 'name:word', '-H',
                                    'X-Amz-Date: 20300101T000000Z', f'http://127.0.0.1:{server.server_port}/bucket/?{query}'])

first = signature('list-type=2&prefix=log%2F')
for query in 'list-type=2&prefix=log%2F', 'prefix=log%2F&list-type=2', 'list-type=2&prefix=log/':
    print(query, 'the same signature' if signature(query) == first else 'another signature')
END
expect 'list-type=2&prefix=log%2F the same signature
prefix=log%2F&list-type=2 another signature
list-type=2&prefix=log/ another signature' python3 signatures.py
