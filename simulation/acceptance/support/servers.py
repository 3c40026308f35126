"""Servers that run on this machine."""

import socket
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Login:
    host: str
    port: int
    user: str
    password: str


def free_port(host: str) -> int:
    with socket.create_server((host, 0)) as free:
        return int(free.getsockname()[1])


def peak_memory(pid: int) -> str:
    status = Path(f"/proc/{pid}/status").read_text()
    return status.split("VmHWM:")[1].splitlines()[0].strip()
