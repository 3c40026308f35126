# shellcheck shell=sh

check() {
  check_has PG_VERSION
  check_unused staged
  [ -e "$DATA/PG_VERSION" ] || return 0
  cd "$DATA" || exit
  if [ "$DATA" = "$VOLUME" ]; then
    check_unused pgdata
    if grep -s '^[[:space:]]*include' postgresql.conf | grep -qF "'$DATA/"; then
      echo "postgresql.conf includes a file in $DATA, whose files move into a subdirectory: make that path relative"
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
  if [ "$HAS_TLS" = false ] && [ "$(postgres -C ssl -D . 2>/dev/null)" = on ]; then
    echo "the server has ssl on: pass its certificate with --tls-secret"
  fi
  if [ "$HAS_RULES" = false ]; then
    grep -sE '^[[:space:]]*host[^#]*[[:space:]]trust([[:space:]#]|$)' pg_hba.conf |
      grep -vE '[[:space:]](127\.[0-9./]+|::1(/128)?|localhost|samehost)[[:space:]]' |
      sed 's/.*/pg_hba.conf has the rule "&": give these clients passwords, and replace trust with scram-sha-256/'
  fi
}

prepare() {
  require PG_VERSION
}

restore_modes() {
  if [ -d "$DATA" ]; then chmod 00700 "$DATA" || warn "$DATA keeps its mode"; fi
  if [ -f "$DATA/server.key" ]; then chmod 600 "$DATA/server.key" || warn "$DATA/server.key keeps its mode"; fi
}

# The pilot has moved data at the volume's root into a subdirectory.
move_back() {
  # Renaming a directory needs the permission to write to it.
  if [ -d pgdata/pg_tblspc ]; then chmod 700 pgdata/pg_tblspc; fi
  for entry in pgdata/* pgdata/.[!.]*; do
    [ -e "$entry" ] || [ -L "$entry" ] || continue
    [ ! -e "${entry#pgdata/}" ] || { echo "$DATA has both $entry and ${entry#pgdata/}: keep one"; exit 1; }
    mv "$entry" .
  done
  rmdir pgdata
}

# Runs standard input in single-user mode, without the user's configuration.
single_user() {
  : >"$SCRATCH/empty.conf"
  prepared=$(LC_ALL=C pg_controldata . | sed -n 's/^max_prepared_xacts setting: *//p')
  postgres --single -D "$DATA" -c config_file="$SCRATCH/empty.conf" -c exit_on_error=on -c wal_level=logical \
    -c max_replication_slots=1000 -c max_prepared_transactions="$prepared" postgres
}

release() {
  cd "$DATA" || exit
  if [ "$DATA" = "$VOLUME" ] && [ -d pgdata ]; then move_back; fi
  require PG_VERSION
  # An interrupted promotion has hidden these.
  for fork in pilotmesh_init_forks/*/*; do
    if [ -e "$fork" ]; then mv "$fork" "base/${fork#*/}"; fi
  done
  rm -rf pilotmesh_init_forks standby.signal postmaster.pid postgresql.outranked.conf postgresql.auto.conf.tmp
  chmod 700 pg_tblspc
  # They would keep WAL until the volume is full.
  for slot in pg_replslot/*; do
    if echo "$slot" | grep -qE '/(pilotmesh_archive|v[0-9a-f]{16}_on_[0-9a-f]{16})$'; then rm -r "$slot"; fi
  done
  single_user >"$SCRATCH/log" 2>&1 <<END || warn "drop the roles $LOGIN and pilotmesh_supervisor yourself: $(grep -E 'FATAL|ERROR' "$SCRATCH/log")"
SELECT 'has_' || slot_type FROM pg_replication_slots
DO \$\$DECLARE r name; BEGIN FOR r IN SELECT rolname FROM pg_roles WHERE rolname IN ('$LOGIN', 'pilotmesh_supervisor') LOOP \
EXECUTE format('REASSIGN OWNED BY %1\$I TO CURRENT_USER; DROP OWNED BY %1\$I; DROP ROLE %1\$I', r); END LOOP; END\$\$
END
  if [ -e postgresql.altered.conf ]; then
    if [ -e postgresql.auto.conf ]; then cat postgresql.auto.conf >>postgresql.altered.conf; fi
    mv postgresql.altered.conf postgresql.auto.conf
  fi
  if grep -q has_logical "$SCRATCH/log"; then
    echo "wal_level = 'logical'" >>postgresql.auto.conf
    warn "wal_level stays logical, because the server has a logical slot"
  fi
  for note in member gate pilot version left claim restored primary tls origin rewound upgrade accepted; do
    rm -f "$VOLUME/postgresql-$note"
  done
  rm -rf "$VOLUME/staged"
}
