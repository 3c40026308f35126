"""A Django application with the stock models for users, groups and sessions.

SHOP_DATABASE holds its entry of DATABASES, as JSON.

    shop.py migrate    applies the migrations
    shop.py serve      signs users up from several threads, and prints "THREAD ok USER" or "THREAD error TEXT" for each
    shop.py users      fails if a migration is missing or a sign-up is incomplete, and otherwise prints the users
"""

import json
import os
import sys
import threading
import time
import uuid

import django
from django.conf import settings
from django.core import signals
from django.core.management import call_command
from django.db import Error, transaction

THREADS = 4
PAUSE_SECONDS = 0.2
APPS = ["django.contrib.auth", "django.contrib.contenttypes", "django.contrib.sessions"]

printing = threading.Lock()


@transaction.atomic
def sign_up(name: str) -> None:
    # Models can be imported only after django.setup().
    from django.contrib.auth.models import Group, User
    from django.contrib.sessions.backends.db import SessionStore

    user = User.objects.create(username=name)
    group, _ = Group.objects.get_or_create(name="customers")
    user.groups.add(group)
    session = SessionStore()
    session["user"] = user.pk
    session.create()


def serve(thread: int) -> None:
    """Sends the signals of a web server's request, on which Django checks, returns and closes connections."""
    while True:
        name = uuid.uuid4().hex
        signals.request_started.send(sender=None)
        try:
            sign_up(name)
            result = f"ok {name}"
        except Error as error:
            result = f"error {error!r}"
        signals.request_finished.send(sender=None)
        with printing:
            print(thread, result, flush=True)
        time.sleep(PAUSE_SECONDS)


def print_users() -> None:
    from django.contrib.auth.models import User

    call_command("migrate", check_unapplied=True, verbosity=0)
    if User.objects.filter(groups=None).exists():
        sys.exit("a user has no group, although one transaction creates both")
    for user in User.objects.all():
        print(user.username)


def main(command: str) -> None:
    database = json.loads(os.environ["SHOP_DATABASE"])
    settings.configure(DATABASES={"default": database}, INSTALLED_APPS=APPS, SECRET_KEY=uuid.uuid4().hex)
    django.setup()
    if command == "migrate":
        call_command("migrate", verbosity=0)
    elif command == "serve":
        threads = [threading.Thread(target=serve, args=(number,)) for number in range(THREADS)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    elif command == "users":
        print_users()
    else:
        sys.exit(f"unknown command {command}: use migrate, serve or users")


if __name__ == "__main__":
    main(sys.argv[1])
