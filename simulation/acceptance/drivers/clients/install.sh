#!/usr/bin/env bash
# Usage: install.sh python|node|java|go
# Installs the pinned drivers of one language into the cache, builds its client if it needs that, and prints the directory.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
language=${1:-}
case $language in
  python)
    packages=(python=3.14 pip mysqlclient=2.2.8 asyncpg==0.32.0 dj-database-url==3.2.0 django==6.1.4 greenlet==3.5.6
      psycopg==3.3.11 psycopg-binary==3.3.11 pymongo==4.21.0 pymysql==1.2.4 sqlalchemy==2.1.11)
    ;;
  node) packages=(knex@3.3.0 mongodb@8.0.0 mysql2@3.27.0 pg@8.23.1 postgres@4.4.0 postgres3@npm:postgres@3.4.13 sequelize@6.37.8) ;;
  java)
    packages=(com.mysql:mysql-connector-j:26.10.0 org.postgresql:postgresql:42.7.15
      org.mongodb:{bson,mongodb-driver-core,mongodb-driver-sync}:5.15.0)
    ;;
  go) packages=(github.com/go-sql-driver/mysql@v1.11.0 github.com/jackc/pgx/v5@v5.14.1 go.mongodb.org/mongo-driver/v2@v2.11.0) ;;
  *) echo "unknown language $language: use python, node, java or go" >&2; exit 2 ;;
esac
directory=${XDG_CACHE_HOME:-$HOME/.cache}/pilotmesh/drivers-$language-$(echo "${packages[*]}" | sha256sum | cut -c-8)
mkdir -p "$directory"
exec 8>"$directory.lock"
flock 8

if [ ! -f "$directory/complete" ]; then
  case $language in
    python) "$here/../../../assets/conda/fetch.sh" "$directory" "${packages[@]}" ;;
    node) npm install --prefix "$directory" --ignore-scripts --no-audit --no-fund "${packages[@]}" ;;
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
