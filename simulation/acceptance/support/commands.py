"""Running programs, and waiting."""

import functools
import os
import shlex
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager


class Failed(Exception):
    pass


def output(*arguments: object, stdin: str = "", **variables: str) -> str:
    """What a program prints, with these variables added to its environment."""
    words = [str(argument) for argument in arguments]
    environment = {**os.environ, **variables}
    done = subprocess.run(words, input=stdin, env=environment, capture_output=True, errors="replace", timeout=1800)
    if done.returncode != 0:
        raise Failed(f"{words[0]} exited with {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout


def run(*arguments: object, stdin: str = "", **variables: str) -> str:
    return output(*arguments, stdin=stdin, **variables).strip()


@functools.cache
def installed_at(*program: str) -> str:
    """Where a program of `assets/programs.txt` is, by its name and line. It is installed if needed."""
    return run(".ci/fetch", *program)


def run_line(command: str, stdin: str = "", **variables: str) -> str:
    """Splits the command as a shell would, but expands nothing."""
    return run(*shlex.split(command), stdin=stdin, **variables)


def shell(script: str, **variables: str) -> str:
    return output("bash", "-o", "pipefail", "-c", script, **variables)


def refusal(attempt: Callable[..., object], *arguments: object) -> str:
    """The error of an attempt. Empty if it succeeds."""
    try:
        attempt(*arguments)
    except Failed as error:
        return str(error)
    return ""


def eventually[T](what: str, check: Callable[[], T | None], seconds: int = 300, pause: float = 1) -> T:
    """The first result that is true."""
    deadline = time.monotonic() + seconds
    last = ""
    while time.monotonic() < deadline:
        try:
            if result := check():
                return result
        except Failed as error:
            last = str(error)
        time.sleep(pause)
    raise AssertionError(f"timed out waiting for {what}. {last}")


@contextmanager
def repeating(action: Callable[[], object], pause: float) -> Iterator[None]:
    """Repeats the action in the background while the body runs."""
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(pause):
            action()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def note(text: str) -> None:
    print(f"  {time.strftime('%H:%M:%S')} {text}")
