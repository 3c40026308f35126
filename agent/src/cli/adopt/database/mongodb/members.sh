# shellcheck shell=sh
# PROGRAM is members.js.

check() {
  check_has WiredTiger
  set -- --bind_ip_all
  if [ "$HAS_LOGIN" = true ]; then set -- "$@" --auth; fi
  # Bitnami's scripts write that file from variables, which the plan has translated.
  if [ -d /opt/bitnami/scripts ]; then set -- "$@" --config; fi
  check_arguments mongod "$@"
  if ! command -v mongosh >/dev/null; then
    echo "warning: the image has no mongosh, so check rs.conf(), the key file, passwords and certificates yourself"
    return 0
  fi
  # It is in memory, and writable even if the root file system is not.
  work=$(mktemp -d -p /dev/shm)
  trap 'rm -rf "$work"' EXIT
  HOME=$work mongosh --quiet --nodb --eval "$PROGRAM" >&2
  cat "$work/problems"
}
