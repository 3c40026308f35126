#!/usr/bin/env python3
"""Usage: image-env.py IN.tar OUT.tar NAME=VALUE. Copies an OCI image archive and adds a variable to its image."""
import hashlib
import io
import json
import sys
import tarfile

source, target, variable = sys.argv[1:]
with tarfile.open(source) as old, tarfile.open(target, "w") as new:

    def path(descriptor):
        return "blobs/" + descriptor["digest"].replace(":", "/")

    def add(name, data):
        entry = tarfile.TarInfo(name)
        entry.size = len(data)
        new.addfile(entry, io.BytesIO(data))

    def replace(descriptor, content):
        data = json.dumps(content).encode()
        descriptor.update(digest="sha256:" + hashlib.sha256(data).hexdigest(), size=len(data))
        add(path(descriptor), data)

    for entry in old:
        if entry.name != "index.json":
            new.addfile(entry, old.extractfile(entry))
    index = json.load(old.extractfile("index.json"))
    manifest = json.load(old.extractfile(path(index["manifests"][0])))
    config = json.load(old.extractfile(path(manifest["config"])))
    config["config"]["Env"].append(variable)
    replace(manifest["config"], config)
    replace(index["manifests"][0], manifest)
    add("index.json", json.dumps(index).encode())
