"""LD_PRELOAD=tanist.so python3 app.py runserver 0:8000"""
import socket

from django.conf import settings
from django.core.management import execute_from_command_line
from django.db import connection
from django.http import HttpResponse
from django.urls import path


def notes(request):
    with connection.cursor() as cursor:
        for text in request.POST.get("texts", "").split():
            cursor.execute("INSERT INTO notes(text) VALUES (%s)", [text])
        (count,) = cursor.execute("SELECT count(*) FROM notes").fetchone()
    return HttpResponse(f"{count} notes on {socket.gethostname()}\n")


settings.configure(
    ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="example",
    MIDDLEWARE=["tanist_middleware.tanist"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "/srv/app.db"}})
urlpatterns = [path("", notes)]
execute_from_command_line()
