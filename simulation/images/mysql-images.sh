#!/usr/bin/env bash
# Usage: simulation/images/mysql-images.sh DIRECTORY
# Builds mysql.tar from the server of .ci/fetch mysql, without a container engine, and prints the variable that names it.
# With WITH_UPGRADES=1, mysql-before.tar has an earlier patch release.
#
# The image has the paths, user, volume and /etc/my.cnf settings of the official image, and an entry point of our own with the same
# behavior. It has no mysqlsh, and its default character set is utf8mb3. BOX_TOOLS is as in .ci/kubernetes. Needs root.
set -euo pipefail
root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.." && pwd)
out=$(readlink -m "${1:?usage: simulation/images/mysql-images.sh DIRECTORY}")

# shellcheck source=/dev/null
. "${BOX_TOOLS:-$root/simulation}/images/image-lib.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"

# The programs find their libraries, plugins and messages relative to themselves. The C library is the base layer's.
add_programs() {
  local clients=("$prefix"/bin/{mysql,mysqladmin,mysqldump,mysql_tzinfo_to_sql}) library
  install -D -t "$tree/usr/sbin" "$prefix/bin/mysqld"
  install -D -t "$tree/usr/bin" "${clients[@]}"
  install -D -t "$tree/usr/lib/plugin" "$prefix"/lib/plugin/*.so
  install -D -m 644 -t "$tree/usr/share/mysql/english" "$prefix/share/mysql/english/errmsg.sys"
  cp -r "$prefix/share/mysql/charsets" "$tree/usr/share/mysql"
  ldd "$prefix/bin/mysqld" "${clients[@]}" "$prefix"/lib/plugin/*.so |
    awk -v own="$prefix/" 'index($3, own) == 1 && !seen[$1]++ { print $3 }' |
    while read -r library; do install "$library" "$tree/usr/lib"; done
  if command -v strip >/dev/null; then strip "$tree/usr/sbin/mysqld" "$tree"/usr/lib/libstdc++*; fi
}

add_configuration() {
  user_files "$tree" mysql 999 /var/lib/mysql
  install -D -t "$tree/usr/local/bin" "$root/simulation/assets/mysql/docker-entrypoint.sh"
  mkdir -p "$tree/etc/mysql/conf.d" "$tree/docker-entrypoint-initdb.d"
  cat >"$tree/etc/my.cnf" <<'END'
[client]
socket=/var/run/mysqld/mysqld.sock

[mysqld]
user=mysql
datadir=/var/lib/mysql
socket=/var/run/mysqld/mysqld.sock
pid-file=/var/run/mysqld/mysqld.pid
secure-file-priv=/var/lib/mysql-files
skip-name-resolve
host-cache-size=0

!includedir /etc/mysql/conf.d/
END
}

# Usage: build LINE ARCHIVE
# Sets `name` to that of the image.
build() {
  local tree=$work/$1 prefix version
  prefix=$(dirname "$(dirname "$(readlink -f "$("$root/.ci/fetch" mysql "$1")/mysqld")")")
  version=$("$prefix/bin/mysqld" --no-defaults --version | sed -n 's/.* Ver \([0-9.]*\).*/\1/p')
  name=lab.local/mysql:$version
  mkdir "$tree"
  add_programs
  add_configuration
  mk "$name" "$out/$2" --compress none --layer "$(layer base)" --root-owned --tree "$tree" \
    --dir var/lib/mysql=1777,999:999 --dir var/run/mysqld=1777,999:999 --dir var/lib/mysql-files=750,999:999 \
    --volume /var/lib/mysql --expose 3306/tcp --expose 33060/tcp --entry docker-entrypoint.sh --cmd mysqld \
    --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin --env "MYSQL_VERSION=$version"
} >&2

base_layer >&2
build 8.4 mysql.tar
echo "PILOT_E2E_MYSQL_IMAGE=$name"
if [ -n "${WITH_UPGRADES:-}" ]; then
  build 8.4-before mysql-before.tar
  echo "PILOT_E2E_MYSQL_BEFORE_IMAGE=$name"
fi
