# shellcheck shell=sh

prepare() {
  require PG_VERSION
}

restore_modes() {
  if [ -d "$DATA" ]; then chmod 00700 "$DATA" || warn "$DATA keeps its mode"; fi
  # The server refuses a key that its group can read, and any setting may name one.
  find "$VOLUME" -name base -prune -o -type f -size -128 -perm -020 -exec grep -l -e '-BEGIN.*PRIVATE KEY-' {} + 2>/dev/null |
    while read -r key; do chmod 600 "$key" || warn "$key keeps its mode"; done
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
