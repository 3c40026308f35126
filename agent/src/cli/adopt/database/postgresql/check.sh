# shellcheck shell=sh

check() {
  check_has postmaster.pid
  check_unused staged
  [ -e "$DATA/postmaster.pid" ] || return 0
  cd "$DATA" || exit
  if [ "$DATA" = "$VOLUME" ]; then
    check_unused pgdata
    if grep -sE '^[[:space:]]*(include|ident_file|ssl_crl|ssl_dh)' ./*.conf | grep -qF "'$DATA/"; then
      echo "the configuration names a file in $DATA, whose files move into a subdirectory: make that path relative"
    fi
  fi
  version=$(postgres --version | cut -d' ' -f3)
  case $version in
    9.* | 1[0-4].*) echo "the server has version $version, and pilots need 15 or later: upgrade it first" ;;
    15.[0-9] | 15.1[0-2] | 16.[0-8]) echo "the server has version $version: update it to 15.13 or 16.9, or later, first" ;;
  esac
  owner=$(stat -c %u PG_VERSION)
  [ "${OWNER:-$owner}" = "$owner" ] || echo "the data belongs to user $owner, and not to $OWNER: set runAsUser to $owner"
  if [ -e standby.signal ] || [ -e recovery.signal ]; then echo "the server is a standby or in a recovery: adopt the primary"; fi
  for link in pg_wal pg_tblspc/*; do
    [ ! -L "$link" ] || echo "$DATA/$link is a link, which a clone cannot replace: move its content into the data directory"
  done
  [ "$(query "SELECT count(*) FROM pg_database WHERE datname = 'postgres'")" != 0 ] ||
    echo "the pilots need the database postgres: run CREATE DATABASE postgres"
  check_arguments postgres
  check_settings
  check_tls
  check_superuser
  if [ "$HAS_RULES" = false ]; then
    grep -sE '^[[:space:]]*host[^#]*[[:space:]]trust([[:space:]#]|$)' pg_hba.conf |
      grep -vE '[[:space:]](127\.[0-9./]+|::1(/128)?|localhost|samehost)[[:space:]]' |
      sed 's/.*/pg_hba.conf has the rule "&": give these clients passwords, and replace trust with scram-sha-256/'
  fi
}

# A setting as the next start would read it from the data directory. The manifest's own are checked with the manifest.
stored() {
  file=$(sed -n 's/.*config[-_]file=\([^"]*\)".*/\1/p' postmaster.opts)
  postgres -C "$1" -D "$DATA" --config_file="${file:-$DATA/postgresql.conf}" 2>/dev/null
}

# The pilot replaces these settings.
check_settings() {
  port=$(sed -n 4p postmaster.pid)
  [ "$port" = 5432 ] || echo "the server has port $port, and members use 5432: change it together with the Services' targetPort"
  case $(sed -n 6p postmaster.pid),$(stored listen_addresses) in
    *\** | *0.0.0.0* | ::,*) ;;
    *) echo "listen_addresses keeps clients out, but a member listens on all addresses: set it to '*' if other pods may connect" ;;
  esac
  rules=$(stored hba_file) || echo "the server would not start with its settings: correct the errors in pg_file_settings"
  if [ "$HAS_RULES" = false ] && [ "${rules:-$DATA/pg_hba.conf}" != "$DATA/pg_hba.conf" ]; then
    echo "hba_file is $rules, which a pilot does not read: put those rules into $DATA/pg_hba.conf, and remove the setting"
  fi
  [ -z "$(stored synchronous_standby_names)" ] ||
    echo "commits would no longer wait for synchronous_standby_names: remove it, if no standby of yours depends on it"
  case $(stored archive_mode) in
    on | always) echo "warning: your WAL archive ends with the adoption: set a backup destination right afterwards" ;;
  esac
}

check_tls() {
  if [ "$HAS_TLS" = false ]; then
    [ "$(stored ssl)" != on ] || echo "the server has ssl on: pass its certificate with --tls-secret"
    return 0
  fi
  plain=$(query "SELECT string_agg(DISTINCT usename || ' at ' || host(client_addr), ', ') \
    FROM pg_stat_activity JOIN pg_stat_ssl USING (pid) WHERE NOT ssl AND current_setting('ssl')::bool") || :
  [ -z "$plain" ] || echo "clients without TLS are connected ($plain), and a member refuses those: give them sslmode=require"
  ca_file=$(query 'SHOW ssl_ca_file' || stored ssl_ca_file) || :
  if grep -qsE '^[^#]*[[:space:]](cert([[:space:]]|$)|clientcert=)' "$(query 'SHOW hba_file' || echo pg_hba.conf)" &&
    [ "$(cat "${ca_file:-/dev/null}")" != "$AUTHORITY" ]; then
    echo "ca.crt of --tls-secret replaces ssl_ca_file, so other client certificates would log in: give both the same content"
  fi
}

# Usage: query STATEMENT [ROLE]
query() {
  echo "$1" | PGCONNECT_TIMEOUT=10 PGPASSWORD=${POSTGRES_PASSWORD:-} \
    psql -XAtw -v ON_ERROR_STOP=1 -v role="${2:-}" -U "${POSTGRES_USER:-postgres}" -d template1 2>/dev/null
}

count_foreign_accounts() {
  query "SELECT count(*) FROM pg_roles WHERE rolname = :'role' \
    AND coalesce(shobj_description(oid, 'pg_authid'), '') NOT LIKE 'The role of the pilots.%'" "$PILOT_USER"
}

# The loopback address usually needs no password, so this connects to the pod's.
check_superuser() {
  [ -n "$ADMIN_USER" ] || return 0
  [ "$(query "SELECT count(*) FROM pg_roles WHERE rolname = :'role'" "$ADMIN_USER")" != 0 ] || return 0
  answer=$(PGCONNECT_TIMEOUT=10 PGPASSWORD=$ADMIN_PASSWORD \
    psql -XAtw -h "$(uname -n)" -U "$ADMIN_USER" -d postgres -c 'SHOW is_superuser' 2>/dev/null) || :
  [ "$answer" = on ] || refuse_superuser
}
