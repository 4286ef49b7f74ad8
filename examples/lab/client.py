"""client.py HOST:PORT: posts notes over one connection, and over a new one when that breaks.

One line for each request: the note, the time, the status (0: no answer), the machine that answered.
"""
import http.client
import sys
import time
import uuid

connection = http.client.HTTPConnection(sys.argv[1], timeout=10)
while True:
    note = uuid.uuid4().hex
    try:
        connection.request("POST", "/", note)
        answer = connection.getresponse()
        answer.read()
        outcome = answer.status, answer.getheader("Machine", "")
    except (OSError, http.client.HTTPException):
        connection.close()
        outcome = (0,)
    print(note, time.monotonic(), *outcome, flush=True)
    time.sleep(0.02)
