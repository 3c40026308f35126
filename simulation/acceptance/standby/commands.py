"""Running programs, and waiting."""

import subprocess
import time
from collections.abc import Callable


class Failed(Exception):
    pass


def run(*arguments: object, stdin: str = "", environment: dict[str, str] | None = None) -> str:
    words = [str(argument) for argument in arguments]
    done = subprocess.run(words, input=stdin, env=environment, capture_output=True, errors="replace", timeout=900)
    if done.returncode != 0:
        raise Failed(f"{words[0]} exited with {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout.strip()


def refusal(attempt: Callable[..., object], *arguments: object) -> str:
    """The error of an attempt. Empty if it succeeds."""
    try:
        attempt(*arguments)
    except Failed as error:
        return str(error)
    return ""


def eventually[T](what: str, check: Callable[[], T | None], seconds: int = 300) -> T:
    """The first result that is true."""
    deadline = time.monotonic() + seconds
    last = ""
    while time.monotonic() < deadline:
        try:
            if result := check():
                return result
        except Failed as error:
            last = str(error)
        time.sleep(1)
    raise AssertionError(f"timed out waiting for {what}. {last}")


def note(text: str) -> None:
    print(f"  {time.strftime('%H:%M:%S')} {text}")
