"""Lets every machine take every request: docs/tasks/web-applications.md. First in MIDDLEWARE."""
import http.client
import re
from urllib.parse import urlsplit

from django.db import OperationalError, connection, transaction
from django.http import HttpResponse

APP_PORT = 8000  # of this application, on every machine
HOP_HEADERS = {"connection", "transfer-encoding", "content-length"}


def tanist(get_response):
    def middleware(request):
        if request.method in ("GET", "HEAD", "OPTIONS"):
            return get_response(request) if has_own_write(request) else forward(request)
        if pragma("tanist_role") != "primary":
            return forward(request)
        with transaction.atomic():  # one COMMIT, so one wait for the replica
            response = get_response(request)
            if response.status_code >= 500:
                transaction.set_rollback(True)
        try:
            response.set_cookie("tanist", pragma("tanist_position"), httponly=True)
        except OperationalError:  # the write has happened, so the request must not fail
            response.set_cookie("tanist", "unknown", max_age=60, httponly=True)
        return response

    return middleware


def pragma(text):
    with connection.cursor() as cursor:
        return cursor.execute("PRAGMA " + text).fetchone()[0]


def has_own_write(request):
    position = request.COOKIES.get("tanist", "")
    if not re.fullmatch("[0-9]+:[0-9]+|unknown", position) or pragma("tanist_role") == "primary":
        return True
    try:
        return position != "unknown" and pragma(f"tanist_wait = '{position}'")
    except OperationalError:
        return False


def forward(request):
    host = urlsplit(pragma("tanist_primary")).hostname
    if not host or "Tanist-Forwarded" in request.headers:
        return HttpResponse("There is no primary now. Nothing was done.\n", status=503)
    headers = {k: v for k, v in request.headers.items() if k.lower() not in HOP_HEADERS}
    primary = http.client.HTTPConnection(host, APP_PORT, timeout=30)
    try:
        primary.request(request.method, request.get_full_path(), request.body,
                        {**headers, "Tanist-Forwarded": "1"})
        answer = primary.getresponse()
        response = HttpResponse(answer.read(), status=answer.status)
    except (OSError, http.client.HTTPException):
        return HttpResponse("The primary did not answer. It may have done it.\n", status=502)
    finally:
        primary.close()
    for name, value in answer.getheaders():
        if name.lower() == "set-cookie":
            response.cookies.load(value)
        elif name.lower() not in HOP_HEADERS:
            response[name] = value
    return response
