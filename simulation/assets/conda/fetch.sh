#!/usr/bin/env bash
# Usage: fetch.sh DIRECTORY PACKAGE=VERSION...
# Installs pinned packages from conda-forge into DIRECTORY/bin. Those given as PACKAGE==VERSION come from PyPI, and need `python` and
# `pip` among the others. One that PyPI has no wheel for is given as source:PACKAGE==VERSION.
# It changes nothing outside DIRECTORY and the package managers' caches, and needs no root.
set -euo pipefail
directory=$1
shift
# The programs contain their own path, so the directory cannot be moved into place. This file marks it as complete.
complete=$directory/complete
[ ! -f "$complete" ] || exit 0
if ! command -v micromamba >/dev/null; then
  echo "micromamba is not in PATH: see the prerequisites in CONTRIBUTING.md" >&2
  exit 1
fi
mkdir -p "$(dirname "$directory")"
# One installation at a time, because they share micromamba's package cache.
exec 9>"$(dirname "$directory")/conda.lock"
flock 9
[ ! -f "$complete" ] || exit 0

from_conda=() from_pypi=()
for package in "$@"; do
  case $package in
    source:*==*) package=${package#source:}; from_pypi+=(--no-binary "${package%%==*}" "$package") ;;
    *==*) from_pypi+=("$package") ;;
    *) from_conda+=("$package") ;;
  esac
done
rm -rf "$directory"
# With --quiet, micromamba would not say why it failed.
if ! output=$(micromamba create --yes --prefix "$directory" --override-channels --channel conda-forge "${from_conda[@]}" 2>&1); then
  echo "$output" >&2
  echo "micromamba cannot install ${from_conda[*]}: ${output##*$'\n'}" >&2
  exit 1
fi
if [ ${#from_pypi[@]} -gt 0 ]; then
  "$directory/bin/python" -m pip install --quiet --only-binary :all: --root-user-action ignore "${from_pypi[@]}" >&2
fi
touch "$complete"
