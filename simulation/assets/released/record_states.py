#!/usr/bin/env python3
"""Usage: record_states.py RELEASE SANDBOX_DIRECTORY...

Watches the sandboxes of a release until Ctrl-C, and adds what their pilots store to states/RELEASE/KIND.jsonl.
A document is kept only if it has a field, or a form of a value, that the file lacks.
"""

import hashlib
import json
import re
import struct
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

BLOCK = 4096
SLOT_HEADER = struct.Struct("<8sQI32s")
# By the end of their path on a volume.
STATE_FILES = {"pilot/pilot.state": "pilot", "launcher/memory": "launcher"}
# By the end of the ConfigMap's name.
CONFIG_MAPS = {"-pilots": "cluster", "-follow": "import"}


def form(text: str) -> str:
    """Without numbers, IDs and sentences, which differ from run to run."""
    return "text" if len(text.split()) > 3 else re.sub(r"[0-9a-f-]{8,}|\d+", "#", text)[:60]


def features(value: Any, path: str = "") -> set[str]:
    if isinstance(value, dict):
        return {path}.union(*(features(item, f"{path}/{form(key)}") for key, item in value.items()))
    if isinstance(value, list):
        return {path}.union(*(features(item, f"{path}[]") for item in value))
    return {f"{path}={form(str(value))}"}


class Recording:
    def __init__(self, release: str) -> None:
        self.directory = Path(__file__).parent / "states" / release
        self.directory.mkdir(parents=True, exist_ok=True)
        self.texts: set[str] = set()
        self.known: dict[str, set[str]] = {}
        for file in self.directory.glob("*.jsonl"):
            lines = file.read_text().splitlines()
            self.known[file.stem] = set().union(*(features(json.loads(line)) for line in lines))

    def add(self, kind: str, text: str) -> None:
        if text in self.texts:
            return
        self.texts.add(text)
        document = json.loads(text)
        known = self.known.setdefault(kind, set())
        if new := features(document) - known:
            known.update(new)
            with open(self.directory / f"{kind}.jsonl", "a") as file:
                print(json.dumps(document, separators=(",", ":")), file=file)


def slots(path: Path) -> Iterator[str]:
    """The intact slots of a state file, as `agent/src/state_file.rs` writes them."""
    with open(path, "rb") as file:
        for start in BLOCK, BLOCK + (path.stat().st_size - BLOCK) // 2:
            file.seek(start)
            _, _, length, checksum = SLOT_HEADER.unpack(file.read(SLOT_HEADER.size))
            file.seek(start + BLOCK)
            content = file.read(length)
            if hashlib.sha256(content).digest() == checksum:
                yield content.decode()


def config_maps(value: Any) -> Iterator[Any]:
    if isinstance(value, dict) and value.get("kind") == "ConfigMap":
        yield value
    elif isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from config_maps(item)


def documents(sandbox: Path) -> Iterator[tuple[str, str]]:
    for config_map in config_maps(json.loads((sandbox / "objects.json").read_text())):
        for ending, kind in CONFIG_MAPS.items():
            if config_map["metadata"]["name"].endswith(ending):
                yield from ((kind, text) for text in config_map.get("data", {}).values() if text.startswith("{"))
    for volume in (sandbox / "volumes").iterdir():
        for name, kind in STATE_FILES.items():
            yield from ((kind, text) for path in volume.glob(name) for text in slots(path))


def main(release: str, *sandboxes: str) -> None:
    recording = Recording(release)
    while True:
        for sandbox in sandboxes:
            # The sandbox creates and replaces its files meanwhile.
            with suppress(FileNotFoundError, json.JSONDecodeError, struct.error):
                for kind, text in documents(Path(sandbox)):
                    recording.add(kind, text)
        time.sleep(0.1)


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main(*sys.argv[1:])
