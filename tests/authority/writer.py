"""writer.py DATABASE: commits unless /srv/idle exists. One line for each success: note, time, machine."""
import os
import socket
import sqlite3
import sys
import time

db = sqlite3.connect(sys.argv[1], isolation_level=None)
last_error = None
while True:
    time.sleep(0.01)
    if os.path.exists("/srv/idle"):
        continue
    note = os.urandom(8).hex()
    try:
        db.execute("INSERT INTO notes(text) VALUES (?)", [note])
        os.write(1, f"{note} {time.monotonic():.3f} {socket.gethostname()}\n".encode())
    except sqlite3.Error as error:
        if error.sqlite_errorcode != last_error:
            print(time.strftime("%T"), error.sqlite_errorcode, error, file=sys.stderr, flush=True)
        last_error = error.sqlite_errorcode
