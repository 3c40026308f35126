#!/usr/bin/env bash
# Usage: fetch.sh SUITE VERSION DIRECTORY PACKAGE...
# Unpacks packages from a Debian suite into DIRECTORY, unless that exists. It installs nothing and needs no root.
# Only the upstream version is pinned, because Debian drops superseded rebuilds.
set -euo pipefail
suite=$1 version=$2 directory=$3
shift 3
[ ! -d "$directory/usr" ] || exit 0
keyring=/usr/share/keyrings/debian-archive-keyring.gpg

# Prints the machine's Debian mirror, if apt can verify its signatures.
apt_mirror() {
  command -v apt-get >/dev/null && [ -f $keyring ] || return 0
  command -v gpgv >/dev/null || command -v sqv >/dev/null || return 0
  # shellcheck disable=SC2016 # The variable is apt's.
  apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep '/debian/$' | head -1 || true
}

download_with_apt() {
  mkdir -p lists/partial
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
}

# For other distributions. The checksums come from the suite's index, over HTTPS.
download_with_curl() {
  local archive=https://deb.debian.org/debian architecture package entry path
  architecture=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
  curl -fsSL "$archive/dists/$suite/main/binary-$architecture/Packages.gz" | gzip -d >index
  for package in "$@"; do
    entry=$(sed -n "/^Package: $package\$/,/^\$/p" index)
    path=$(sed -n 's/^Filename: //p' <<<"$entry" | tail -1)
    curl -fsSL -O "$archive/${path:?Debian $suite has no package $package}"
    echo "$(sed -n 's/^SHA256: //p' <<<"$entry" | tail -1)  ${path##*/}" | sha256sum --check --quiet >&2
  done
}

unpack() {
  if command -v dpkg-deb >/dev/null; then
    dpkg-deb --extract "$1" unpacked
  else
    ar p "$1" data.tar.xz | tar -xJ -C unpacked
  fi
}

mkdir -p "$(dirname "$directory")"
work=$(mktemp -d "$directory.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir unpacked
mirror=$(apt_mirror)
if [ -n "$mirror" ]; then download_with_apt "$@"; else download_with_curl "$@"; fi
for package in ./*.deb; do
  # The name is PACKAGE_VERSION_ARCHITECTURE.deb.
  found=$(cut -d _ -f 2 <<<"$package")
  if [ "${found%%-*}" != "$version" ]; then
    echo "Debian $suite has $1 $found instead of $version" >&2
    exit 1
  fi
  unpack "$package"
done
# Another process may have finished first.
mv -T unpacked "$directory" 2>/dev/null || [ -d "$directory/usr" ]
