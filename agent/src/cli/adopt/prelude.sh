# shellcheck shell=sh
# Precedes a database's `tasks.sh`, which defines `prepare` and `release`. Both must be safe to repeat.
#
# VOLUME, DATA          the PVC's mount path, and the original data directory
# OWNER                 the user ID under a pilot, unless the platform assigns it
# HAS_TLS, HAS_RULES    whether the pilot has a certificate, and access rules that replace those in the data
# CLUSTER, MEMBER_HOST  the names of the cluster and of its first member
# LOGIN                 the generated account of the pilots
# SCRATCH, OVERRIDES    an empty directory and the user's settings
set -eu

warn() {
  echo "warning: $*" >>/dev/termination-log
}

require() {
  [ -e "$DATA/$1" ] || { echo "$DATA has no $1: check that this pod's node has the volume's data"; exit 1; }
}

# An entry point that runs as root may have created these, and some storage ignores fsGroup.
own_directories() {
  if [ "$(id -u)" != 0 ] || [ -z "$OWNER" ]; then return; fi
  directory=$DATA
  while [ "$directory" != "$VOLUME" ]; do
    directory=${directory%/*}
    chown "$OWNER" "$directory" || warn "$directory keeps its owner"
  done
}

# The data is unchanged until the directory `pilot` exists, so that is removed last.
release_volume() {
  restore_modes
  if [ -d "$VOLUME/pilot" ]; then release; fi
  sync -f "$VOLUME"
  rm -rf "$VOLUME/launcher" "$VOLUME/pilot"
}

# Takes back what fsGroup has done, if the server minds it.
restore_modes() { :; }
