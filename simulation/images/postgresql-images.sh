#!/usr/bin/env bash
# Usage: simulation/images/postgresql-images.sh DIRECTORY
# Builds postgresql.tar (18) and postgresql-17.tar from the servers of .ci/fetch postgresql, without a container engine, and prints the
# variables that name them. postgresql-pooler.tar has Debian's PgBouncer.
# With PILOT_POSTGRESQL=17, the tests run on 17. With WITH_UPGRADES=1, postgresql-before.tar has an earlier minor version,
# and postgresql-patroni.tar has Patroni, for the comparison of switchovers.
#
# The images have the user, locale, volume, PGDATA, socket directory and stop signal of the official ones, and entry points of our
# own with the same behavior. Their shared files are in /usr/lib/postgresql/MAJOR/share. They have no JIT compiler, and cannot
# initialize data as a user that /etc/passwd lacks. BOX_TOOLS is as in .ci/kubernetes. Needs root.
set -euo pipefail
root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.." && pwd)
out=$(readlink -m "${1:?usage: simulation/images/postgresql-images.sh DIRECTORY}")
selected=${PILOT_POSTGRESQL:-18}
case $selected in 17 | 18) ;; *) echo "PILOT_POSTGRESQL is $selected: set it to 17 or 18" >&2; exit 2 ;; esac
declare -A names

# shellcheck source=/dev/null
. "${BOX_TOOLS:-$root/simulation}/images/image-lib.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"

locale_layer() {
  if have en_US; then return; fi
  mkdir -p "$work"/{locales/etc,locale/usr/lib/locale}
  unpack "$work/locales" "$(closure locales | grep '^locales=')"
  I18NPATH=$work/locales/usr/share/i18n localedef --no-archive -i en_US -f UTF-8 "$work/locale/usr/lib/locale/en_US.utf8"
  save en_US --root-owned --tree "$work/locale"
}

# Usage: add_programs PREFIX HOME
# The programs find their libraries relative to themselves. The C library is the base layer's.
add_programs() {
  local programs=("$1"/bin/{postgres,initdb,psql,pgbench,pg_*,{create,drop}{db,user},{cluster,reindex,vacuum}db})
  local modules=() file
  for file in "$1"/lib/*.so; do
    if [[ ${file##*/} != llvmjit* && (${file##*/} != lib* || $file == */libpqwalreceiver.so) ]]; then modules+=("$file"); fi
  done
  install -D -t "$2/bin" "${programs[@]}"
  install -D -t "$2/lib" "${modules[@]}"
  ldd "${programs[@]}" "${modules[@]}" | awk -v own="$1/" 'index($3, own) == 1 && !seen[$1]++ { print $3 }' |
    xargs -d '\n' install -t "$2/lib"
  if command -v strip >/dev/null; then strip "$2"/lib/libstdc++*; fi
  mkdir "$2/share"
  cp -r "$1"/share/{extension,timezonesets,tsearch_data,postgres.bki,*.sql,*.sample,*.txt} "$2/share"
  sed -i "s/^#listen_addresses = 'localhost'/listen_addresses = '*'/" "$2/share/postgresql.conf.sample"
}

# Usage: make_relocatable PREFIX HOME
# conda shortens a compiled path of 255 characters to PREFIX, but the code that derives paths from a program's own location keeps the
# old length. This writes /usr at the full length, so that a copy of the programs works, and the time zones are the base layer's.
make_relocatable() {
  python3 - "$1" "$2"/bin/* <<'END'
import pathlib, re, sys

prefix = sys.argv[1].encode()
shortened = re.compile(re.escape(prefix) + rb"(/[\w/]*)\0{%d}" % (255 - len(prefix)))
for program in map(pathlib.Path, sys.argv[2:]):
    program.write_bytes(shortened.sub(b"/usr".rjust(255, b"/") + rb"\1", program.read_bytes()))
END
}

# Usage: build LINE ARCHIVE
build() {
  local major=${1%-before}
  local tree=$work/$1 home=/usr/lib/postgresql/$major prefix version volume=/var/lib/postgresql data=/var/lib/postgresql/$major/docker
  if [ "$major" = 17 ]; then volume=/var/lib/postgresql/data data=/var/lib/postgresql/data; fi
  prefix=$(dirname "$(dirname "$(readlink -f "$("$root/.ci/fetch" postgresql "$1")/postgres")")")
  version=$("$prefix/bin/postgres" --version | awk '{ print $3 }')
  names[$1]=lab.local/postgres:$version
  add_programs "$prefix" "$tree$home"
  make_relocatable "$prefix" "$tree$home"
  user_files "$tree" postgres 999 /var/lib/postgresql
  install -D -t "$tree/usr/local/bin" "$root"/simulation/assets/postgresql/docker-*.sh
  mkdir "$tree/docker-entrypoint-initdb.d"
  ln -s /usr/share/zoneinfo/Etc/UTC "$tree/etc/localtime"
  # Debian's programs have the socket directory compiled in. These have /tmp, so the server gets a setting, and clients PGHOST.
  echo "unix_socket_directories = '/var/run/postgresql'" >>"$tree$home/share/postgresql.conf.sample"
  mk "${names[$1]}" "$out/$2" --compress none --layer "$(layer base)" --layer "$(layer en_US)" --root-owned --tree "$tree" \
    --dir var/lib/postgresql=1777,999:999 --dir "${volume#/}=1777,999:999" --dir var/run/postgresql=3777,999:999 \
    --volume "$volume" --expose 5432/tcp --stop-signal SIGINT --entry docker-entrypoint.sh --cmd postgres \
    --env "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:$home/bin" --env LANG=en_US.utf8 \
    --env "PG_MAJOR=$major" --env "PG_VERSION=$version" --env "PGDATA=$data" --env PGHOST=/var/run/postgresql
}

# Patroni's programs name their directory in the cache, so the image has the same.
build_patroni() {
  local programs tree=$work/$selected
  programs=$("$root/.ci/fetch" patroni)
  tar -C / -c "$(dirname "${programs#/}")" | tar -C "$tree" -x
  chmod -R go+rX "$tree"
  mk lab.local/patroni:1 "$out/postgresql-patroni.tar" --compress none --layer "$(layer base)" --root-owned --tree "$tree" \
    --dir root=755 --dir var/run/postgresql=3777,999:999 --entry patroni \
    --env "PATH=/usr/lib/postgresql/$selected/bin:$programs:/usr/bin:/bin"
}

# It has the PgBouncer of Debian 13, like the Dockerfile's target `pooler`. That needs newer libraries than the base layer has.
build_pooler() {
  local packages script
  mapfile -t packages < <(closure pgbouncer | grep -E '^(libssl|libpam0|libsystemd0|libaudit1|libcap)')
  mkdir -p "$work/pooler/etc"
  unpack "$work/pooler" "${packages[@]}"
  script=$("$root/.ci/fetch" pgbouncer 1.24)/pgbouncer
  install -D "$script" "$work/pooler/usr/sbin/pgbouncer"
  # The script names the program and its libraries by their paths in the cache.
  tail -n 1 "$script" | tr '":' '\n' | sed -n 's|^/\(.*/\)|\1|p' | sort -u | tar -C / -cT - | tar -C "$work/pooler" -x
  mk lab.local/pgbouncer:1 "$out/postgresql-pooler.tar" --compress none --layer "$(layer base)" --root-owned --tree "$work/pooler" \
    --entry pgbouncer --env PATH=/usr/sbin:/usr/bin
}

{
  base_layer
  locale_layer
  build 17 postgresql-17.tar
  build 18 postgresql.tar
  if [ -n "${WITH_UPGRADES:-}" ]; then
    build "$selected-before" postgresql-before.tar
    build_patroni
  fi
  build_pooler
} >&2
echo "PILOT_E2E_POOLER_IMAGE=lab.local/pgbouncer:1"
echo "PILOT_E2E_POSTGRESQL_IMAGE=${names[$selected]}"
echo "PILOT_E2E_POSTGRESQL_17_IMAGE=${names[17]}"
echo "PILOT_E2E_POSTGRESQL_18_IMAGE=${names[18]}"
if [ -n "${WITH_UPGRADES:-}" ]; then
  echo "PILOT_E2E_POSTGRESQL_BEFORE_IMAGE=${names[$selected-before]}"
  echo "PILOT_E2E_PATRONI_IMAGE=lab.local/patroni:1"
fi
