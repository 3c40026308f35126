#!/bin/bash
# The entry point of the test image. It has the variables and the steps of the official image's. As there, a data directory counts
# as initialized once it has PG_VERSION, and a script that fails leaves the temporary server running.
set -eo pipefail
shopt -s nullglob

fail() {
  echo "entry point: $*" >&2
  exit 1
}

read_variables() {
  local variable source
  for variable in POSTGRES_{USER,PASSWORD,DB,INITDB_ARGS}; do
    source=${variable}_FILE
    [[ ! ${!variable} || ! ${!source} ]] || fail "$variable and $source exclude each other"
    [[ ! ${!source} ]] || printf -v "$variable" %s "$(cat "${!source}")"
    unset "$source"
  done
  export POSTGRES_USER=${POSTGRES_USER:-postgres} POSTGRES_PASSWORD POSTGRES_INITDB_ARGS
  export POSTGRES_DB=${POSTGRES_DB:-$POSTGRES_USER}
}

# Creates the directories. As root, it hands them to the user `postgres`, and runs the script again as that user.
prepare() {
  local directories=("$PGDATA" ${POSTGRES_INITDB_WALDIR:+"$POSTGRES_INITDB_WALDIR"})
  read_variables
  mkdir -p "${directories[@]}"
  # Another user may own a mounted directory.
  chmod 00700 "${directories[@]}" || true
  chmod 03775 /var/run/postgresql || true
  if [[ $EUID == 0 ]]; then
    chown -R postgres "${directories[@]}" /var/run/postgresql
    exec setpriv --reuid=postgres --regid=postgres --clear-groups env HOME=/var/lib/postgresql "$0" "$@"
  fi
}

# From 18 on, the default PGDATA is not initialized beside the data or the volume of an earlier image.
refuse_earlier_layout() {
  [[ $PGDATA == /var/lib/postgresql/$PG_MAJOR/docker ]] || return 0
  local marker
  for marker in /var/lib/postgresql/{,data/,*/docker/}PG_VERSION; do
    [[ ! -s $marker ]] || fail "${marker%/*} has the data of an earlier image"
  done
  ! mountpoint -q /var/lib/postgresql/data || fail "the volume at /var/lib/postgresql/data would stay unused"
}

# Runs psql as the superuser. Sourced scripts call it by this name.
docker_process_sql() {
  env -u PGHOSTADDR psql -Xw -h /var/run/postgresql -v ON_ERROR_STOP=1 -U "$POSTGRES_USER" -d "$POSTGRES_DB" "$@"
}

run_scripts() {
  local file
  for file in /docker-entrypoint-initdb.d/*; do
    echo "entry point: $file"
    # shellcheck source=/dev/null
    if [[ $file == *.sh && -x $file ]]; then "$file"
    elif [[ $file == *.sh ]]; then source "$file"
    elif [[ $file == *.sql || $file == *.sql.gz ]]; then zcat -f "$file" | docker_process_sql
    else echo "entry point: skipped, because its name does not end in .sh, .sql or .sql.gz"
    fi
  done
}

# Usage: initialize SERVER_ARGUMENT...
initialize() {
  [[ $POSTGRES_PASSWORD || $POSTGRES_HOST_AUTH_METHOD == trust ]] ||
    fail "set POSTGRES_PASSWORD, or POSTGRES_HOST_AUTH_METHOD=trust"
  refuse_earlier_layout
  local options=() method
  # The variable may contain the shell's quotes.
  eval "options=($POSTGRES_INITDB_ARGS)"
  [[ ! $POSTGRES_INITDB_WALDIR ]] || options+=("--waldir=$POSTGRES_INITDB_WALDIR")
  initdb -U "$POSTGRES_USER" --pwfile <(cat <<<"$POSTGRES_PASSWORD") "${options[@]}"
  method=$(postgres -C password_encryption "$@")
  printf '\nhost all all all %s\n' "${POSTGRES_HOST_AUTH_METHOD:-$method}" >>"$PGDATA/pg_hba.conf"

  local -x PGPASSWORD=${PGPASSWORD:-$POSTGRES_PASSWORD}
  pg_ctl start --wait --options "${*@Q} --listen_addresses= --port=${PGPORT:-5432}"
  # shellcheck disable=SC2097,SC2098 # It connects to `postgres`, and passes the previous value as the name.
  POSTGRES_DB=postgres docker_process_sql -v name="$POSTGRES_DB" <<'END'
SELECT format('CREATE DATABASE %I', :'name') WHERE :'name' NOT IN (SELECT datname FROM pg_database) \gexec
END
  run_scripts
  pg_ctl stop --wait --mode=fast
}

# Usage: ensure_data postgres SERVER_ARGUMENT...
ensure_data() {
  prepare "$@"
  [[ -s $PGDATA/PG_VERSION ]] || initialize "${@:2}"
}

if [[ ${BASH_SOURCE[0]} == "$0" ]]; then
  [[ $1 != -* ]] || set -- postgres "$@"
  if [[ $1 == postgres && ! " $* " =~ \ (-\?|-V|--help|--version|--describe-config)\  ]]; then ensure_data "$@"; fi
  exec "$@"
fi
