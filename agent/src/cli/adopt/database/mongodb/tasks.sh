# shellcheck shell=sh
# The private server has no passwords. It listens only on the loopback address, to which the pod resolves MEMBER_HOST.

evaluate() {
  HOME=$SCRATCH mongosh --nodb --quiet --eval "
    db = connect('mongodb://127.0.0.1/admin?directConnection=true');
    const local = db.getSiblingDB('local');
    const awaitPrimary = () => { while (!db.hello().isWritablePrimary) sleep(200); };
    $1"
}

# Usage: start_server FLAG...
start_server() {
  # Only the storage settings decide whether the data opens.
  if [ ! -e "$SCRATCH/mongod.conf" ]; then
    case $OVERRIDES in
      *'"storage"'*)
        HOME=$SCRATCH mongosh --nodb --quiet --eval 'JSON.stringify({storage: JSON.parse(process.env.OVERRIDES).storage})' ;;
      *) echo '{}' ;;
    esac >"$SCRATCH/mongod.conf"
  fi
  : >"$SCRATCH/log"
  # MongoDB 8 crashes on Linux 6.19 and later with the image's value of this variable.
  GLIBC_TUNABLES=glibc.pthread.rseq=1 mongod --config "$SCRATCH/mongod.conf" --dbpath "$DATA" --bind_ip 127.0.0.1 \
    --nounixsocket --wiredTigerCacheSizeGB 0.25 --setParameter ttlMonitorEnabled=false \
    --setParameter shutdownTimeoutMillisForSignaledShutdown=0 "$@" >>"$SCRATCH/log" 2>&1 &
  server=$!
  until grep -q 'Waiting for connections' "$SCRATCH/log"; do
    kill -0 "$server" 2>/dev/null || { grep -v '"s":"[IW]"' "$SCRATCH/log"; exit 1; }
    sleep 0.2
  done
}

stop_server() {
  kill "$server"
  wait "$server"
}

prepare() {
  require WiredTiger
  start_server --replSet "$CLUSTER"
  # An undo removes the configuration if the directory `pilot` exists.
  evaluate "
    const marker = process.env.VOLUME + '/pilot';
    const isInitiated = local.system.replset.findOne() !== null;
    if (!fs.existsSync(marker)) {
      if (isInitiated) throw new Error('the data has the configuration of an earlier replica set in local.system.replset');
      fs.mkdirSync(marker);
    }
    if (!isInitiated) rs.initiate({_id: process.env.CLUSTER, members: [{_id: 0, host: process.env.MEMBER_HOST + ':27017'}]});
    awaitPrimary();"
  stop_server
}

release() {
  require WiredTiger
  # A standalone server does not replay the oplog, so a member must first put all writes into a checkpoint.
  start_server --replSet "$CLUSTER"
  evaluate "
    if (local.system.replset.findOne() !== null) {
      awaitPrimary();
      if (db.getUser(process.env.LOGIN)) db.dropUser(process.env.LOGIN);
      if (db.getRole('pilotmesh')) db.dropRole('pilotmesh');
      const reply = db.adminCommand({appendOplogNote: 1, data: {undo: 1}, writeConcern: {w: 'majority'}});
      if (reply.writeConcernError) throw new Error(reply.writeConcernError.errmsg);
      db.adminCommand({fsync: 1});
    }"
  stop_server
  # While it has a replica set's configuration, a standalone server expires no documents.
  start_server
  evaluate "
    local.system.replset.deleteMany({}, {writeConcern: {j: true}});
    const isOwn = name => !/^(oplog\.rs$|startup_log$|replset\.|system\.)/.test(name);
    if (!local.getCollectionNames().some(isOwn)) local.dropDatabase();"
  stop_server
  for note in member syncing version compatibility known-as locked; do rm -f "$VOLUME/mongodb-$note"; done
  rm -rf "$VOLUME/staged"
}
