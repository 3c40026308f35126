#!/usr/bin/env python3
"""Writes an x86-64 OCI image archive without a container engine.

The image has the saved layers of --layer, and then one layer from --tree, --link and --dir.
If SOURCE_DATE_EPOCH is set, no file in that layer is newer.
"""

import argparse
import gzip
import hashlib
import io
import json
import os
import shutil
import stat
import tarfile
import tempfile
from pathlib import Path, PurePosixPath

MEDIA_TYPE = "application/vnd.oci.image"
PLATFORM = {"architecture": "amd64", "os": "linux"}
DEFAULT_PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
MOUNT_POINTS = ("tmp", "etc", "proc", "sys", "dev", "var", "run")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", help="NAME:TAG, or - with --save-layer")
    parser.add_argument("output", type=Path, help="the archive, or - with --save-layer")
    parser.add_argument("--save-layer", type=Path, help="write only the new layer, for later use with --layer")
    parser.add_argument("--layer", type=Path, action="append", default=[], help="a saved layer")
    parser.add_argument("--tree", type=Path, required=True, help="the root directory of the new layer")
    parser.add_argument("--minus", type=Path, help="omit files that are hard links into this tree")
    parser.add_argument("--link", action="append", default=[], help="a symbolic link: PATH=TARGET")
    parser.add_argument("--dir", action="append", default=[], help="a directory: PATH=MODE[,UID:GID]")
    parser.add_argument("--own", action="append", default=[], help="the owner of a subtree: PATH=UID:GID")
    parser.add_argument("--root-owned", action="store_true", help="give the rest of the tree to root")
    parser.add_argument("--compress", choices=["gzip", "none"], default="gzip")
    parser.add_argument("--entry", help="the entry point, with commas between its words")
    parser.add_argument("--cmd", help="the command, with commas between its words")
    parser.add_argument("--env", action="append", default=[], help="NAME=VALUE")
    parser.add_argument("--expose", action="append", default=[], help="PORT/PROTOCOL")
    parser.add_argument("--volume", action="append", default=[])
    parser.add_argument("--user")
    parser.add_argument("--workdir", default="/")
    parser.add_argument("--stop-signal")
    return parser.parse_args()


class Layer:
    """Adds the entries that the options describe to a tar archive."""

    def __init__(self, archive: tarfile.TarFile, options: argparse.Namespace) -> None:
        self.archive = archive
        self.options = options
        self.directories = {"."}

    def fill(self) -> None:
        if not self.options.layer and not self.options.save_layer:
            for name in MOUNT_POINTS:
                if not os.path.lexists(self.options.tree / name):
                    self.add_directory(name, "1777" if name == "tmp" else "755")
        self.add_tree(self.options.tree)
        for link in self.options.link:
            self.add_link(*link.split("=", 1))
        for directory in self.options.dir:
            name, attributes = directory.split("=")
            self.add_directory(name, *attributes.split(","))

    def add_tree(self, directory: Path) -> None:
        for path in sorted(directory.iterdir()):
            name = str(path.relative_to(self.options.tree))
            if not self.is_inherited(name):
                self.add_file(path, name)
            if path.is_dir() and not path.is_symlink():
                self.add_tree(path)

    def is_inherited(self, name: str) -> bool:
        if not self.options.minus or not os.path.lexists(self.options.minus / name):
            return False
        upper = os.lstat(self.options.tree / name)
        lower = os.lstat(self.options.minus / name)
        if stat.S_ISDIR(upper.st_mode):
            return (upper.st_mode, upper.st_uid, upper.st_gid) == (lower.st_mode, lower.st_uid, lower.st_gid)
        return upper.st_ino == lower.st_ino

    def add_file(self, path: Path, name: str) -> None:
        entry = self.archive.gettarinfo(path, name)
        if self.options.root_owned:
            entry.uid = entry.gid = 0
        if entry.isreg():
            with path.open("rb") as content:
                self.add(entry, content)
        else:
            self.add(entry)

    def add_link(self, name: str, target: str) -> None:
        self.add_parent(name)
        entry = tarfile.TarInfo(name)
        entry.type = tarfile.SYMTYPE
        entry.linkname = target
        self.add(entry)

    def add_directory(self, name: str, mode: str = "755", owner: str = "0:0") -> None:
        self.add_parent(name)
        entry = tarfile.TarInfo(name)
        entry.type = tarfile.DIRTYPE
        entry.mode = int(mode, 8)
        entry.uid, entry.gid = map(int, owner.split(":"))
        self.add(entry)

    def add_parent(self, name: str) -> None:
        parent = str(PurePosixPath(name.lstrip("/")).parent)
        if parent not in self.directories:
            self.add_directory(parent)

    def add(self, entry: tarfile.TarInfo, content: io.BufferedReader | None = None) -> None:
        entry.uname = entry.gname = ""
        for rule in self.options.own:
            subtree, owner = rule.split("=")
            if PurePosixPath(entry.name).is_relative_to(subtree.strip("/")):
                entry.uid, entry.gid = map(int, owner.split(":"))
        if newest := os.environ.get("SOURCE_DATE_EPOCH"):
            entry.mtime = min(entry.mtime, int(newest))
        if entry.isdir():
            self.directories.add(entry.name)
        self.archive.addfile(entry, content)


def digest(path: Path) -> str:
    with path.open("rb") as content:
        return "sha256:" + hashlib.file_digest(content, "sha256").hexdigest()


def save_layer(options: argparse.Namespace, work: Path, output: Path) -> None:
    """Writes the layer to `output`, and its description to `output`.json."""
    blob = work / "layer.tar"
    with tarfile.open(blob, "w") as archive:
        Layer(archive, options).fill()
    media_type = f"{MEDIA_TYPE}.layer.v1.tar"
    uncompressed = digest(blob)
    if options.compress == "gzip":
        compressed = work / "layer.tar.gz"
        with blob.open("rb") as source, gzip.GzipFile(compressed, "wb", compresslevel=1, mtime=0) as sink:
            shutil.copyfileobj(source, sink)
        blob = compressed
        media_type += "+gzip"
    description = {"mediaType": media_type, "digest": digest(blob), "size": blob.stat().st_size, "diff": uncompressed}
    Path(f"{output}.json").write_text(json.dumps(description))
    blob.rename(output)


def container_config(options: argparse.Namespace) -> dict[str, object]:
    has_path = any(variable.startswith("PATH=") for variable in options.env)
    config = {
        "Entrypoint": options.entry and options.entry.split(","),
        "Cmd": options.cmd and options.cmd.split(","),
        "Env": options.env if has_path else [DEFAULT_PATH, *options.env],
        "User": options.user,
        "WorkingDir": options.workdir,
        "ExposedPorts": {port: {} for port in options.expose},
        "Volumes": {volume: {} for volume in options.volume},
        "StopSignal": options.stop_signal,
    }
    return {key: value for key, value in config.items() if value}


def add_bytes(archive: tarfile.TarFile, name: str, content: bytes) -> None:
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    archive.addfile(entry, io.BytesIO(content))


def add_document(archive: tarfile.TarFile, kind: str, document: object) -> dict[str, object]:
    """Stores a JSON blob, and returns its descriptor."""
    content = json.dumps(document).encode()
    checksum = hashlib.sha256(content).hexdigest()
    add_bytes(archive, f"blobs/sha256/{checksum}", content)
    return {"mediaType": f"{MEDIA_TYPE}.{kind}.v1+json", "digest": f"sha256:{checksum}", "size": len(content)}


def add_image(archive: tarfile.TarFile, options: argparse.Namespace, layer_files: list[Path]) -> None:
    layers = []
    for path in layer_files:
        layer = json.loads(Path(f"{path}.json").read_text())
        archive.add(path, "blobs/" + layer["digest"].replace(":", "/"))
        layers.append(layer)
    rootfs = {"type": "layers", "diff_ids": [layer["diff"] for layer in layers]}
    manifest = {
        "schemaVersion": 2,
        "mediaType": f"{MEDIA_TYPE}.manifest.v1+json",
        "config": add_document(archive, "config", {**PLATFORM, "config": container_config(options), "rootfs": rootfs}),
        "layers": [{key: layer[key] for key in ("mediaType", "digest", "size")} for layer in layers],
    }
    descriptor = add_document(archive, "manifest", manifest)
    descriptor["platform"] = PLATFORM
    descriptor["annotations"] = {
        "io.containerd.image.name": options.name,
        "org.opencontainers.image.ref.name": options.name.rpartition(":")[2],
    }
    add_bytes(archive, "oci-layout", b'{"imageLayoutVersion":"1.0.0"}')
    add_bytes(archive, "index.json", json.dumps({"schemaVersion": 2, "manifests": [descriptor]}).encode())


def main() -> None:
    options = parse_options()
    output = options.save_layer or options.output
    # Next to the output, so that a rename can publish the finished file.
    with tempfile.TemporaryDirectory(dir=output.parent, prefix=".mkimage-") as directory:
        work = Path(directory)
        if options.save_layer:
            save_layer(options, work, output)
        else:
            save_layer(options, work, work / "top")
            with tarfile.open(work / "image", "w", format=tarfile.GNU_FORMAT) as archive:
                add_image(archive, options, [*options.layer, work / "top"])
            (work / "image").rename(output)
    print(f"wrote {output} ({output.stat().st_size / 1e6:.1f} MB)")


if __name__ == "__main__":
    main()
