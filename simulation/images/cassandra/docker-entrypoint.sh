#!/usr/bin/env bash
# The entry point of the test image of Cassandra. It accepts the CASSANDRA_* variables that the official image documents.
set -euo pipefail

# Usage: set_line FILE PREFIX VALUE
# Sets the value of the line with this prefix, or adds such a line. It writes in place, because the file may be a mount.
set_line() {
  local file=$CASSANDRA_CONF/$1 text
  [ -n "$3" ] || return 0
  text=$(awk -v prefix="$2" -v value="$3" '
    !found && match($0, "^" prefix) { $0 = substr($0, 1, RLENGTH) value; found = 1 }
    { print }
    END { if (!found) print prefix value }' "$file")
  echo "$text" >"$file"
}

setting() { set_line cassandra.yaml "$1: " "$2"; }

resolve() {
  if [ "$1" = auto ]; then hostname -i | cut -d ' ' -f 1; else echo "$1"; fi
}

# Fills an empty configuration directory, and replaces a read-only one with a copy.
make_configuration_writable() {
  local copy=/tmp/cassandra-conf
  if [ -w "$CASSANDRA_CONF" ] && [ ! -e "$CASSANDRA_CONF/cassandra.yaml" ]; then
    cp -rn "$CASSANDRA_HOME/conf.dist/." "$CASSANDRA_CONF"
  fi
  if [ -w "$CASSANDRA_CONF" ] && [ -w "$CASSANDRA_CONF/cassandra.yaml" ]; then return; fi
  rm -rf $copy
  cp -rL "$CASSANDRA_CONF" $copy
  chmod -R u+w $copy
  export CASSANDRA_CONF=$copy
}

case ${1:--} in
  cassandra) ;;
  -*) set -- cassandra -f "$@" ;;
  *) exec "$@" ;;
esac
if [ "$(id -u)" = 0 ]; then
  # Some of these may be read-only mounts.
  chown -Rf cassandra /var/{lib,log}/cassandra "$CASSANDRA_CONF" || true
  exec setpriv --reuid=cassandra --regid=cassandra --init-groups -- "$0" "$@"
fi

make_configuration_writable
listen=$(resolve "${CASSANDRA_LISTEN_ADDRESS-auto}")
broadcast=$(resolve "${CASSANDRA_BROADCAST_ADDRESS-$listen}")
setting listen_address "$listen"
setting broadcast_address "$broadcast"
setting rpc_address "${CASSANDRA_RPC_ADDRESS-0.0.0.0}"
setting broadcast_rpc_address "${CASSANDRA_BROADCAST_RPC_ADDRESS-$broadcast}"
setting num_tokens "${CASSANDRA_NUM_TOKENS:-}"
setting endpoint_snitch "${CASSANDRA_ENDPOINT_SNITCH:-}"
if [ -n "${CASSANDRA_CLUSTER_NAME:-}" ]; then setting cluster_name "'$CASSANDRA_CLUSTER_NAME'"; fi
if grep -q 'seeds: ' "$CASSANDRA_CONF/cassandra.yaml"; then setting '.*seeds' "\"${CASSANDRA_SEEDS:-$broadcast}\""; fi
set_line cassandra-rackdc.properties dc= "${CASSANDRA_DC:-}"
set_line cassandra-rackdc.properties rack= "${CASSANDRA_RACK:-}"
exec "$@"
