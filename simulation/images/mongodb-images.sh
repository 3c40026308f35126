#!/usr/bin/env bash
# Usage: simulation/images/mongodb-images.sh DIRECTORY
# Builds two images from the mongod of .ci/fetch mongodb, without a container engine, and prints the variables that name them.
#
#   mongodb.tar           The paths, users and volumes of the official image.
#   mongodb-bitnami.tar   A stand-in with the paths and the user of Bitnami's image.
#
# Neither has the tools. With WITH_MONGOSH=1, the first has mongosh, which needs Node.js and npm.
# Their scripts are our own, and only start and probe mongod.
# BOX_TOOLS is as in .ci/kubernetes. Needs root.
set -euo pipefail
root=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.." && pwd)
out=$(readlink -m "${1:?usage: simulation/images/mongodb-images.sh DIRECTORY}")
bin=$("$root/.ci/fetch" mongodb)
version=$("$bin/mongod" --version | sed -n 's/^db version v//p')
official=lab.local/mongo:$version
stand_in=lab.local/bitnami/mongodb:$version

# shellcheck source=/dev/null
. "${BOX_TOOLS:-$root/simulation}/images/image-lib.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$out"

# Both images share this layer, so a node unpacks the server once.
server_layer() {
  local tree=$work/server/opt/mongodb prefix library
  prefix=$(dirname "$(dirname "$(readlink -f "$bin/mongod")")")
  install -D "$bin/mongod" "$tree/bin/mongod"
  # mongod finds these in ../lib. The C library is the base layer's.
  for library in $(ldd "$prefix/bin/mongod" | awk -v own="$prefix/" 'index($3, own) == 1 { print $3 }'); do
    install -D "$library" "$tree/lib/${library##*/}"
  done
  if command -v strip >/dev/null; then strip "$tree/bin/mongod" "$tree"/lib/libstdc++*; fi
  mk - - --compress none --root-owned --tree "$work/server" --save-layer "$work/server.layer"
}

# Usage: script FILE, with the script's body as input.
script() {
  mkdir -p "$(dirname "$1")"
  { printf '#!/bin/bash\nset -eu\n'; cat; } >"$1"
  chmod 755 "$1"
}

image() {
  mk "$1" "$out/$2" --compress none --layer "$(layer base)" --layer "$work/server.layer" --root-owned --expose 27017/tcp "${@:3}"
}

# Usage: add_mongosh TREE
add_mongosh() {
  local cache=${XDG_CACHE_HOME:-$HOME/.cache}/pilotmesh/mongosh-2.14.4 script=node_modules/@mongosh/cli-repl/bin/mongosh.js
  [ -f "$cache/$script" ] || npm install --silent --prefix "$cache" --ignore-scripts --omit=optional @mongosh/cli-repl@2.14.4
  install -D "$(command -v node)" "$1/opt/mongosh/node"
  ldd "$(command -v node)" | awk '/libstdc|libatomic|libgcc_s/ { print $3 }' | xargs install -t "$1/opt/mongosh"
  tar -cC "$cache" --exclude='*.map' --exclude='*.ts' --exclude=dist-es node_modules | tar -xC "$1/opt/mongosh"
  script "$1/usr/local/bin/mongosh" <<<"LD_LIBRARY_PATH=/opt/mongosh exec /opt/mongosh/node /opt/mongosh/$script \"\$@\""
  echo 'mongosh: { forceDisableTelemetry: true, updateURL: "", snippetIndexSourceURLs: "" }' >"$1/etc/mongosh.conf"
}

build_official() {
  local tree=$work/official
  user_files "$tree" mongodb 999 /data/db
  if [ -n "${WITH_MONGOSH:-}" ]; then add_mongosh "$tree"; fi
  script "$tree/usr/local/bin/docker-entrypoint.sh" <<'END'
if [[ $1 == -* ]]; then set -- mongod "$@"; fi
if [[ $1 != mongod ]]; then exec "$@"; fi
if [[ $(id -u) == 0 ]]; then
  chown -R mongodb /data/db /data/configdb
  exec setpriv --reuid=mongodb --regid=mongodb --clear-groups "$0" "$@"
fi
if [[ $* != *--bind_ip* ]]; then set -- "$@" --bind_ip_all; fi
exec "$@"
END
  image "$official" mongodb.tar --tree "$tree" --link usr/bin/mongod=/opt/mongodb/bin/mongod \
    --dir data/db=755,999:999 --dir data/configdb=755,999:999 --volume /data/db --volume /data/configdb \
    --entry /usr/local/bin/docker-entrypoint.sh --cmd mongod \
    --env PATH=/usr/local/bin:/usr/bin:/bin --env HOME=/data/db --env GLIBC_TUNABLES=glibc.pthread.rseq=0
}

build_stand_in() {
  local tree=$work/stand-in home=/opt/bitnami/mongodb scripts=/opt/bitnami/scripts/mongodb
  script "$tree$scripts/entrypoint.sh" <<<'exec "$@"'
  script "$tree$scripts/run.sh" <<'END'
key=/opt/bitnami/mongodb/conf/keyfile
(umask 077 && printf %s "$MONGODB_REPLICA_SET_KEY" >"$key")
mkdir -p /bitnami/mongodb/data/db
read -ra flags <<<"${MONGODB_EXTRA_FLAGS:-}"
exec mongod --dbpath=/bitnami/mongodb/data/db --bind_ip_all --unixSocketPrefix=/opt/bitnami/mongodb/tmp \
  --replSet="$MONGODB_REPLICA_SET_NAME" --keyFile="$key" "${flags[@]}"
END
  image "$stand_in" mongodb-bitnami.tar --tree "$tree" --link "${home#/}/bin/mongod=/opt/mongodb/bin/mongod" \
    --dir bitnami/mongodb=775 --dir "${home#/}/conf=775" --dir "${home#/}/tmp=775" --dir "${home#/}/logs=775" \
    --user 1001 --entry "$scripts/entrypoint.sh" --cmd "$scripts/run.sh" --env "PATH=$home/bin:/usr/local/bin:/usr/bin:/bin"
}

{
  base_layer
  server_layer
  build_official
  build_stand_in
} >&2
echo "PILOT_E2E_MONGODB_IMAGE=$official"
echo "PILOT_E2E_BITNAMI_MONGODB_IMAGE=$stand_in"
