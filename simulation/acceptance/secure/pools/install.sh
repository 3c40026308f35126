#!/usr/bin/env bash
# Usage: install.sh python|java|go
# Installs the pinned pools of one language into the cache, builds its client if it needs that, and prints the directory.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
language=${1:-}
case $language in
  python) packages=(python=3.15 pip psycopg==3.3.11 psycopg-binary==3.3.11 psycopg-pool==3.3.4) ;;
  java)
    packages=(com.zaxxer:HikariCP:7.1.0 org.slf4j:slf4j-{api,simple}:2.0.20 com.mysql:mysql-connector-j:26.10.0
      org.postgresql:postgresql:42.7.15)
    ;;
  go)
    packages=(github.com/go-sql-driver/mysql@v1.11.0 github.com/jackc/pgx/v5/pgxpool@v5.14.1
      go.etcd.io/etcd/client/v3@v3.7.5)
    ;;
  *) echo "unknown language $language: use python, java or go" >&2; exit 2 ;;
esac
directory=${XDG_CACHE_HOME:-$HOME/.cache}/pilotmesh/pools-$language-$(echo "${packages[*]}" | sha256sum | cut -c-8)
mkdir -p "$directory"
exec 8>"$directory.lock"
flock 8

if [ ! -f "$directory/complete" ]; then
  case $language in
    python) "$here/../../../assets/conda/fetch.sh" "$directory" "${packages[@]}" ;;
    java)
      cd "$directory"
      for package in "${packages[@]}"; do
        mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -DoutputDirectory=. -Dartifact="$package"
      done
      ;;
    go)
      printf 'module client\n\ngo 1.27\n' >"$directory/go.mod"
      go -C "$directory" get "${packages[@]}"
      ;;
  esac
  touch "$directory/complete"
fi >&2

cd "$directory"
case $language in
  java) [ Client.class -nt "$here/Client.java" ] || javac --release 25 -cp '*' -d . "$here/Client.java" ;;
  go) cp "$here/client.go" . && CGO_ENABLED=0 go build -mod=mod -buildvcs=false ;;
esac >&2
echo "$directory"
