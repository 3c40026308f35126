#!/usr/bin/env bash
# Builds the images that every box has: the pods' pause container, CoreDNS, and a shell for the conformance tests.
set -euo pipefail
. "$(dirname "$0")/env.sh"
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Usage: image NAME TREE ENTRYPOINT
image() {
  local archive=$BOX/images/$1.tar
  [ -e "$archive" ] || python3 "$SOURCES/../images/mkimage.py" "lab.local/$1:1" "$archive" --tree "$work/$2" --entry "$3"
}

mkdir -p "$BOX/images"
install -D "$BIN/coredns" "$work/coredns/coredns"
install -D "$BIN/busybox" "$work/busybox/bin/busybox"
for applet in $("$BIN/busybox" --list | grep -vx busybox); do
  ln -s busybox "$work/busybox/bin/$applet"
done
image coredns coredns /coredns
image lab busybox /bin/sh
image pause busybox /bin/sleep,2000000000
