#!/usr/bin/env python3
"""Prints the linker script `idle.ld`, which puts the functions that an idle agent runs next to each other.

Usage, on x86-64 Linux, with a `dist` pilot that was built with CARGO_PROFILE_DIST_STRIP=debuginfo:

    agent/layout/profile.py BENCH PILOT > idle.ld

It runs `bench` on three pilots. Each agent starts with a breakpoint on every function, and hits each only once.
"""

import ctypes
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

PTRACE_CONT = 7
PTRACE_PEEKUSER = 3
PTRACE_POKEUSER = 6
PTRACE_SEIZE = 0x4206
TRACE_CHILDREN_AND_EXEC = 0x02 | 0x04 | 0x08 | 0x10
EVENT_EXEC = 4
WAIT_FOR_THREADS = 0x40000000
PR_SET_PTRACER = 0x59616D61
# The offset of the instruction pointer in `struct user`.
RIP = 16 * 8
BREAKPOINT = b"\xcc"
# A module gets a single pattern if that adds no more unused code than this.
TOLERATED_BYTES = 2000
# The names of generic functions can be very long. Their ends rarely tell used from unused ones.
MOST_PARTS = 10
# In Rust's v0 mangling, a crate's hash, the number of an `impl` and a back reference change with unrelated edits.
TOKEN = re.compile(r"(?P<unstable>[sB][0-9a-zA-Z]{0,11}_)|(?P<length>[1-9][0-9]*)_?|[^.]")

libc = ctypes.CDLL(None)
libc.ptrace.restype = ctypes.c_long
libc.ptrace.argtypes = [ctypes.c_long] * 4


@dataclass
class Function:
    name: str
    size: int


def read_functions(pilot: str) -> dict[int, Function]:
    listing = subprocess.run(
        ["nm", "--print-size", "--defined-only", pilot], check=True, capture_output=True, text=True
    )
    rows = (line.split() for line in listing.stdout.splitlines())
    return {int(row[0], 16): Function(row[3], int(row[1], 16)) for row in rows if len(row) == 4 and row[2] in "tTW"}


def load_address(pid: int, pilot: str) -> int | None:
    maps = Path(f"/proc/{pid}/maps").read_text().splitlines()
    return next((int(line.split("-")[0], 16) for line in maps if line.endswith(pilot)), None)


def set_breakpoints(pid: int, base: int, addresses: list[int]) -> dict[int, bytes]:
    """Returns the bytes that were replaced."""
    with open(f"/proc/{pid}/mem", "r+b") as memory:
        replaced = {address: os.pread(memory.fileno(), 1, base + address) for address in addresses}
        for address in addresses:
            os.pwrite(memory.fileno(), BREAKPOINT, base + address)
    return replaced


def remove_breakpoint(thread: int, base: int, replaced: dict[int, bytes]) -> int:
    """Sends the thread back to the function that it has stopped at, and returns that address."""
    address: int = libc.ptrace(PTRACE_PEEKUSER, thread, RIP, 0) - 1 - base
    with open(f"/proc/{thread}/mem", "r+b") as memory:
        os.pwrite(memory.fileno(), replaced[address], base + address)
    libc.ptrace(PTRACE_POKEUSER, thread, RIP, base + address)
    return address


def trace(pilot: str, addresses: list[int], output: Path) -> None:
    """Follows the watchdog, and the agent that it starts."""
    replaced: dict[int, bytes] = {}
    with output.open("w", buffering=1) as hits:
        while True:
            try:
                thread, status = os.waitpid(-1, WAIT_FOR_THREADS)
            except ChildProcessError:
                return
            if not os.WIFSTOPPED(status):
                continue
            event = status >> 16
            forwarded = 0 if event else os.WSTOPSIG(status)
            if event == EVENT_EXEC and (base := load_address(thread, pilot)):
                replaced = set_breakpoints(thread, base, addresses)
            elif forwarded == signal.SIGTRAP and (base := load_address(thread, pilot)):
                print(remove_breakpoint(thread, base, replaced), file=hits)
                forwarded = 0
            libc.ptrace(PTRACE_CONT, thread, 0, forwarded)


def run_traced(directory: str, pilot: str, arguments: list[str]) -> None:
    """Becomes the agent, so that the sandbox knows its process. A child traces it."""
    agent = os.getpid()
    addresses = list(read_functions(pilot))
    libc.prctl(PR_SET_PTRACER, ctypes.c_long(-1))
    attached, announce = os.pipe()
    if os.fork() == 0:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        if libc.ptrace(PTRACE_SEIZE, agent, 0, TRACE_CHILDREN_AND_EXEC) != 0:
            sys.exit("cannot trace the agent: allow ptrace")
        os.close(announce)
        trace(pilot, addresses, Path(directory, f"{agent}.hits"))
        return
    os.close(announce)
    os.read(attached, 1)
    os.execv(pilot, [pilot, *arguments])


def profile(bench: str, pilot: str) -> set[int]:
    """The addresses of the functions that a pilot other than the coordinator runs."""
    with tempfile.TemporaryDirectory() as directory:
        traced = shlex.join([sys.executable, os.path.abspath(__file__), "--traced", directory, pilot])
        wrapper = Path(directory, "pilot")
        wrapper.write_text(f'#!/bin/sh\n[ "$1" != agent ] || exec {traced} "$@"\nexec {shlex.quote(pilot)} "$@"\n')
        wrapper.chmod(0o755)
        flags = ["--pilots=3", "--measure=idle", "--idle=10", f"--pilot={wrapper}"]
        subprocess.run([bench, *flags], check=True, stdout=sys.stderr)
        runs = [set(map(int, file.read_text().split())) for file in Path(directory).glob("*.hits")]
    runs.remove(max(runs, key=len))
    return {address for run in runs for address in run}


def split_name(name: str) -> list[str]:
    """A mangled name as parts of a pattern. Each ends with an identifier. What changes between builds is `*`."""
    parts = []
    part = ""
    position = 0
    while token := TOKEN.match(name, position):
        position = token.end()
        if token["unstable"]:
            part += token["unstable"][0] + "*_"
        elif token["length"]:
            position += int(token["length"])
            parts.append(part + name[token.start() : position])
            part = ""
        else:
            part += token[0]
    return parts


def choose_prefixes(functions: dict[int, Function], hits: set[int]) -> list[str]:
    names = {address: it.name for address, it in functions.items() if it.name.startswith("_R")}
    paths = {address: split_name(name)[:MOST_PARTS] for address, name in names.items()}
    used = {tuple(paths[address]) for address in hits if address in paths}
    unused_bytes: defaultdict[tuple[str, ...], int] = defaultdict(int)
    for address, path in paths.items():
        if tuple(path) not in used:
            for depth in range(1, len(path)):
                unused_bytes[tuple(path[:depth])] += functions[address].size
    prefixes = set()
    for name in used:
        candidates = (name[:depth] for depth in range(1, len(name) + 1))
        shortest = next((prefix for prefix in candidates if unused_bytes[prefix] <= TOLERATED_BYTES), name)
        prefixes.add("".join(shortest))
    return sorted(prefixes)


def print_script(prefixes: list[str]) -> None:
    print("/* The code that an idle agent runs. Generated by profile.py. */")
    print("SECTIONS\n{\n  .text.idle : {\n    *(\n.text.unlikely.*")
    for prefix in prefixes:
        print(f".text.{prefix}*")
    print("    )\n  }\n}\nINSERT AFTER .text;")


def main(arguments: list[str]) -> None:
    if arguments[:1] == ["--traced"]:
        run_traced(arguments[1], arguments[2], arguments[3:])
    elif len(arguments) == 2:
        pilot = os.path.realpath(arguments[1])
        functions = read_functions(pilot)
        if not functions:
            sys.exit(f"{pilot} has no symbols: build it with CARGO_PROFILE_DIST_STRIP=debuginfo")
        print_script(choose_prefixes(functions, profile(arguments[0], pilot)))
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main(sys.argv[1:])
