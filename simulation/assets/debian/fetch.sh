#!/usr/bin/env bash
# Usage: fetch.sh SUITE VERSION DIRECTORY PACKAGE...
# Unpacks packages from a Debian suite into DIRECTORY, unless that exists. It uses the machine's Debian mirror, installs nothing
# and needs no root. apt checks the signatures. Only the upstream version is pinned, because Debian drops superseded rebuilds.
set -euo pipefail
suite=$1 version=$2 directory=$3
shift 3
[ ! -d "$directory/usr" ] || exit 0
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
if ! command -v apt-get >/dev/null || [ ! -f $keyring ]; then
  echo "apt-get or Debian's archive keyring is missing" >&2
  exit 1
fi
# shellcheck disable=SC2016 # The variable is apt's.
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep '/debian/$' | head -1 || true)
if [ -z "$mirror" ]; then
  echo "apt's sources have no Debian mirror" >&2
  exit 1
fi

mkdir -p "$(dirname "$directory")"
work=$(mktemp -d "$directory.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p lists/partial unpacked
echo "deb [signed-by=$keyring] $mirror $suite main" >sources.list
cat >apt.conf <<CONF
Dir::Etc::SourceList "$work/sources.list";
Dir::Etc::SourceParts "-";
Dir::State::Lists "$work/lists";
Dir::State::Status "/dev/null";
Dir::Cache "$work";
Acquire::Languages "none";
APT::Sandbox::User "$(id -un)";
CONF
apt-get -qq -c apt.conf update >&2
apt-get -qq -c apt.conf download "$@" >&2
for package in ./*.deb; do
  found=$(dpkg-deb --field "$package" Version)
  if [ "${found%%-*}" != "$version" ]; then
    echo "Debian $suite has $1 $found instead of $version" >&2
    exit 1
  fi
  dpkg-deb --extract "$package" unpacked
done
# Another process may have finished first.
mv -T unpacked "$directory" 2>/dev/null || [ -d "$directory/usr" ]
