# shellcheck shell=sh

check() {
  check_has WiredTiger
  check_unused staged
  if [ "$HAS_LOGIN" = true ]; then check_arguments mongod --bind_ip_all --auth; else check_arguments mongod --bind_ip_all; fi
  free=$(($(stat -f -c '%a * %S' "$VOLUME") / 1048576))
  [ "$free" -ge 1500 ] || echo "the volume has $free MiB free, which the oplog could fill: expand the PVC until 1500 MiB are free"
  command -v mongosh >/dev/null || echo "the image has no mongosh, which the conversion needs"
  if mongod --version | grep -q '^db version v[1-6]\.'; then echo "the server is older than 7.0: upgrade it first"; fi
}

count_foreign_accounts() {
  HOME=/tmp mongosh --quiet admin --eval "
    const {MONGO_INITDB_ROOT_USERNAME: user, MONGO_INITDB_ROOT_PASSWORD: password, PILOT_USER} = process.env;
    if (user) db.auth(user, password);
    db.system.users.countDocuments({db: 'admin', user: PILOT_USER, 'roles.role': {\$ne: 'pilotmesh'}})" | tail -n 1
}
