# shellcheck shell=sh

prepare() {
  require mysql.ibd
}

client() {
  mysql --no-defaults --socket="$SCRATCH/socket" --user=root --batch --skip-column-names "$@"
}

# The private server has no passwords, and listens only on a socket in this pod.
drop_accounts() {
  printf '[mysqld]\n%s\n' "$OVERRIDES" >"$SCRATCH/my.cnf"
  mysqld --defaults-file="$SCRATCH/my.cnf" --datadir="$DATA" --socket="$SCRATCH/socket" --pid-file="$SCRATCH/pid" \
    --tmpdir="$SCRATCH" --secure-file-priv=NULL --skip-grant-tables --skip-networking --loose-mysqlx=OFF --skip-log-bin \
    --skip-replica-start --persisted-globals-load=OFF &
  server=$!
  until client -e 'DO 1' 2>/dev/null; do
    kill -0 "$server" || return 1
    sleep 0.5
  done
  views=$(client -e "SHOW TABLES FROM mysql" | sed -n 's/^pilot_events_[0-9a-z_]*$/DROP VIEW mysql.&;/p')
  result=0
  client <<END || result=1
$views
DELETE FROM mysql.slave_master_info WHERE Channel_name LIKE 'group_replication_%';
DELETE FROM mysql.slave_relay_log_info WHERE Channel_name LIKE 'group_replication_%';
DELETE FROM mysql.slave_worker_info WHERE Channel_name LIKE 'group_replication_%';
FLUSH PRIVILEGES;
DROP USER IF EXISTS $LOGIN, pilotmesh_replication, pilotmesh_local@localhost;
END
  kill "$server"
  wait "$server" && return "$result"
}

release() {
  require mysql.ibd
  drop_accounts >"$SCRATCH/log" 2>&1 ||
    warn "remove the pilots' accounts as docs/databases/mysql/adopt.md shows: $(grep ERROR "$SCRATCH/log" | tail -n 3)"
  for note in version promise group left tls origin member; do rm -f "$VOLUME/mysql-$note"; done
  rm -rf "$VOLUME/.staged"
}
