"""Private mounts and a private network, in which the Secret's paths, host names and ports are valid."""

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from support.commands import run, run_line

NOBODY = 65534
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
# The only one that the sandbox's API server has.
NAMESPACE = "default"
MEMBER = f"orders-0.orders-members.{NAMESPACE}.svc"
HOSTS = f"""127.0.0.1 localhost {os.uname().nodename}
192.0.2.1 orders.{NAMESPACE}.svc orders-members.{NAMESPACE}.svc {MEMBER}
192.0.2.2 orders-pooler.{NAMESPACE}.svc
"""
# The pooler listens on the server's port at every address, so it needs a network namespace of its own.
NETWORK = """ip link set lo up
ip netns add pooler
ip link add server type veth peer name pooler netns pooler
ip address add 192.0.2.1/24 dev server
ip link set server up
ip -n pooler address add 192.0.2.2/24 dev pooler
ip -n pooler link set pooler up"""
IN_POOLER_NETWORK = ["nsenter", "--net=/run/netns/pooler"]


def isolate() -> None:
    """From here on, this process and its children have their own /etc and /run, and can download nothing."""
    os.unshare(os.CLONE_NEWNS | os.CLONE_NEWNET)
    run_line("mount --make-rprivate /")
    run_line("mount -t tmpfs tmpfs /run")
    run_line("mkdir /run/etc /run/work")
    Path("/run/etc/hosts").write_text(HOSTS)
    run_line("mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work /etc")
    for line in NETWORK.splitlines():
        run_line(line)


def write_volume(directory: Path, files: dict[str, str]) -> None:
    directory.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (directory / name).write_text(text)
    run("chown", "-R", NOBODY, directory)
    run("chmod", "-R", "go=", directory)


@contextmanager
def background(log: Path, *command: object, stop: int = signal.SIGTERM) -> Iterator[None]:
    with open(log, "wb") as file:
        process = subprocess.Popen([str(word) for word in command], stdout=file, stderr=file)
    try:
        yield
    except Exception as error:
        error.add_note(f"{log.name} ends with: {log.read_text()[-2000:]}")
        raise
    finally:
        process.send_signal(stop)
        process.wait()
