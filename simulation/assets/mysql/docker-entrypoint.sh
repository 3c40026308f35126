#!/bin/bash
# The entry point of the test image. It has the variables and the steps of the official image's, and the function names on which
# scripts that source it rely. As there, passwords go into SQL unescaped.
set -eo pipefail
shopt -s nullglob

fail() {
  echo "entry point: $*" >&2
  exit 1
}

# Usage: server_option NAME COMMAND...
server_option() {
  "${@:2}" --verbose --help --log-bin-index="$(mktemp -u)" 2>/dev/null | sed -n "s/^$1  *//p"
}

# Usage: docker_setup_env COMMAND...
docker_setup_env() {
  DATADIR=$(server_option datadir "$@")
  SOCKET=$(server_option socket "$@")
  local name file
  for name in MYSQL_{ROOT_HOST,ROOT_PASSWORD,DATABASE,USER,PASSWORD}; do
    file=${name}_FILE
    if [[ ${!file} ]]; then
      [[ -z ${!name} ]] || fail "set only one of $name and $file"
      export "$name=$(<"${!file}")"
      unset "$file"
    fi
  done
  export MYSQL_ROOT_HOST=${MYSQL_ROOT_HOST:-%}
}

docker_verify_minimum_env() {
  [[ $MYSQL_ROOT_PASSWORD$MYSQL_ALLOW_EMPTY_PASSWORD$MYSQL_RANDOM_ROOT_PASSWORD ]] ||
    fail "set MYSQL_ROOT_PASSWORD, MYSQL_ALLOW_EMPTY_PASSWORD or MYSQL_RANDOM_ROOT_PASSWORD"
  [[ $MYSQL_USER != root ]] || fail "MYSQL_USER cannot be root"
}

# Runs its input as root. The arguments are the client's.
docker_process_sql() {
  MYSQL_PWD=$MYSQL_ROOT_PASSWORD mysql --protocol=socket --socket="$SOCKET" --user=root --comments \
    ${MYSQL_DATABASE:+"--database=$MYSQL_DATABASE"} "$@"
}

before_root_has_a_password() {
  MYSQL_ROOT_PASSWORD='' docker_process_sql --database=mysql
}

root_statements() {
  echo "SET autocommit = 1, sql_log_bin = 0;"
  echo "ALTER USER root@localhost IDENTIFIED BY '$MYSQL_ROOT_PASSWORD';"
  if [[ $MYSQL_ROOT_HOST != localhost ]]; then
    echo "CREATE USER root@'$MYSQL_ROOT_HOST' IDENTIFIED BY '$MYSQL_ROOT_PASSWORD';"
    echo "GRANT ALL ON *.* TO root@'$MYSQL_ROOT_HOST' WITH GRANT OPTION;"
  fi
}

application_statements() {
  [[ -z $MYSQL_DATABASE ]] || echo "CREATE DATABASE IF NOT EXISTS \`$MYSQL_DATABASE\`;"
  [[ $MYSQL_USER && $MYSQL_PASSWORD ]] || return 0
  echo "CREATE USER '$MYSQL_USER'@'%' IDENTIFIED BY '$MYSQL_PASSWORD';"
  [[ -z $MYSQL_DATABASE ]] || echo "GRANT ALL ON \`${MYSQL_DATABASE//_/\\_}\`.* TO '$MYSQL_USER'@'%';"
}

docker_setup_db() {
  [[ $MYSQL_INITDB_SKIP_TZINFO ]] || mysql_tzinfo_to_sql /usr/share/zoneinfo | before_root_has_a_password
  if [[ $MYSQL_RANDOM_ROOT_PASSWORD ]]; then
    MYSQL_ROOT_PASSWORD=$(head -c 24 /dev/urandom | base64)
    export MYSQL_ROOT_PASSWORD
    echo "GENERATED ROOT PASSWORD: $MYSQL_ROOT_PASSWORD"
  fi
  root_statements | before_root_has_a_password
  application_statements | docker_process_sql --database=mysql
}

# Usage: docker_process_init_files FILE...
docker_process_init_files() {
  local script
  for script; do
    echo "entry point: $script"
    # shellcheck source=/dev/null
    case $script in
      *.sh) if [[ -x $script ]]; then "$script"; else source "$script"; fi ;;
      *.sql) docker_process_sql <"$script" ;;
      *.sql.gz) gzip -dc "$script" | docker_process_sql ;;
      *) echo "entry point: ignored, because this image runs only .sh, .sql and .sql.gz" ;;
    esac
  done
}

mysql_expire_root_user() {
  [[ -z $MYSQL_ONETIME_PASSWORD ]] || docker_process_sql --database=mysql <<<"ALTER USER root@'%' PASSWORD EXPIRE"
}

# The official image leaves this link in the data directory.
link_default_socket() {
  ln -sfT "$SOCKET" /var/lib/mysql/mysql.sock || true
}

# Usage: initialize COMMAND...
initialize() {
  docker_verify_minimum_env
  "$@" --initialize-insecure --default-time-zone=SYSTEM
  "$@" --daemonize --skip-networking --default-time-zone=SYSTEM --socket="$SOCKET"
  docker_setup_db
  docker_process_init_files /docker-entrypoint-initdb.d/*
  mysql_expire_root_user
  MYSQL_PWD=$MYSQL_ROOT_PASSWORD mysqladmin --socket="$SOCKET" --user=root shutdown
}

_main() {
  [[ $1 != -* ]] || set -- mysqld "$@"
  if [[ $1 != mysqld || " $* " =~ \ (-\?|-V|--help|--version|--print-defaults)\  ]]; then exec "$@"; fi
  "$@" --verbose --help --log-bin-index="$(mktemp -u)" >/dev/null || fail "mysqld refuses its options"
  docker_setup_env "$@"
  mkdir -p "$DATADIR" "${SOCKET%/*}"
  if [[ $EUID == 0 ]]; then
    find "$DATADIR" "${SOCKET%/*}" ! -user mysql -exec chown --no-dereference mysql {} +
    exec setpriv --reuid=mysql --regid=mysql --clear-groups "${BASH_SOURCE[0]}" "$@"
  fi
  [[ -d $DATADIR/mysql ]] || initialize "$@"
  link_default_socket
  exec "$@"
}

if [[ ${BASH_SOURCE[0]} == "$0" ]]; then _main "$@"; fi
