#!/usr/bin/env bash
# Usage: cassandra-image.sh VERSION ARCHIVE
# Builds lab.local/cassandra:VERSION, such as 5.0.9 or 4.1.10, with the paths and the user of the official image.
# The server comes from Maven Central and cqlsh from PyPI. The scripts and settings are those in cassandra/.
. "$(dirname "$(readlink -f "$0")")/image-lib.sh"
archive=${2:?usage: cassandra-image.sh VERSION ARCHIVE}
version=$1
work=$(mktemp -d "$CACHE/tree/cassandra.XXXXXX")
trap 'rm -rf "$work"' EXIT

cqlsh_layer() {
  local tree=$work/cqlsh python
  copy_tree base "$tree"
  add_packages "$tree" python3
  python=$(basename "$tree"/usr/lib/python3.*)
  ln -sf "$python" "$tree/usr/bin/python3"
  python3 -m pip install --quiet --root-user-action=ignore --no-compile --no-deps --only-binary=:all: \
    --target "$tree/usr/lib/python3/dist-packages" --python-version "${python#python}" --implementation cp \
    --platform manylinux2014_x86_64 --platform any \
    cqlsh==6.2.2 cassandra-driver==3.30.1 geomet==1.1.0 Deprecated==1.3.1 wrapt==2.5.2 wcwidth==0.9.4
  # A pod with a read-only root cannot cache bytecode. The import below checks the modules that matter.
  in_root "$tree" python3 -m compileall -qq --invalidation-mode unchecked-hash "/usr/lib/$python" /usr/lib/python3 || true
  in_root "$tree" python3 -c 'import cqlshlib.cqlshmain'
  save cqlsh --tree "$tree" --minus "$CACHE/tree/base"
}

server_layer() {
  maven_fetch "$work/server/opt/cassandra/lib" org.apache.cassandra cassandra-all "$version" jar
  save "cassandra-$version" --tree "$work/server" --root-owned
}

add_scripts_and_settings() {
  local home=$1/opt/cassandra conf=$1/etc/cassandra
  user_files "$1" cassandra 999 /home/cassandra
  install -D -t "$1/usr/local/bin" "$IMAGES/cassandra/docker-entrypoint.sh"
  install -D -t "$home/bin" "$IMAGES"/cassandra/bin/*
  install -D -m 644 -t "$conf" "$IMAGES"/cassandra/conf/*
  if [[ $version == 4.* ]]; then sed -i '/^# Since 5.0/,$d' "$conf/cassandra.yaml"; fi
  cp -r "$conf" "$home/conf.dist"
  echo "$version" >"$home/VERSION"
}

jre17_layer
have cqlsh || cqlsh_layer
have "cassandra-$version" || server_layer
add_scripts_and_settings "$work/top"
mk "lab.local/cassandra:$version" "$archive" \
  --layer "$(layer base)" --layer "$(layer jre17)" --layer "$(layer cqlsh)" --layer "$(layer "cassandra-$version")" \
  --root-owned --tree "$work/top" --own etc/cassandra=999:999 --dir={etc,var/lib,var/log}/cassandra=1777,999:999 \
  --link opt/cassandra/conf=/etc/cassandra --link opt/cassandra/data=/var/lib/cassandra \
  --link opt/cassandra/logs=/var/log/cassandra --link docker-entrypoint.sh=usr/local/bin/docker-entrypoint.sh \
  --entry docker-entrypoint.sh --cmd cassandra,-f --volume /var/lib/cassandra --expose={7000,7001,7199,9042,9160}/tcp \
  --env PATH=/opt/java/openjdk/bin:/opt/cassandra/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
  --env JAVA_HOME=/opt/java/openjdk --env LANG=C.UTF-8 --env CASSANDRA_HOME=/opt/cassandra \
  --env CASSANDRA_CONF=/etc/cassandra --env "CASSANDRA_VERSION=$version"
