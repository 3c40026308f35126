#!/usr/bin/env bash
# Usage: search-image.sh opensearch|elasticsearch VERSION ARCHIVE
# Builds lab.local/PRODUCT:VERSION from the minimal distribution on Maven Central, with the paths and the user of the official
# image. It has Java 17, and so runs OpenSearch 2 or Elasticsearch 8. PLUGINS lists plugins as GROUP:ARTIFACT:VERSION.
. "$(dirname "$(readlink -f "$0")")/image-lib.sh"
archive=${3:?usage: search-image.sh opensearch|elasticsearch VERSION ARCHIVE}
product=$1
version=$2
home=/usr/share/$product
case $product-$version in
  opensearch-2.*)
    owner=1000:1000
    prefix=OPENSEARCH
    options=(--entry opensearch-docker-entrypoint.sh --link usr/local/bin/opensearch-docker-entrypoint.sh=docker-entrypoint.sh
      --cmd opensearch --user 1000 --expose 9600/tcp --env JAVA_HOME=/opt/java/openjdk)
    ;;
  elasticsearch-8.*)
    owner=1000:0
    prefix=ES
    options=(--entry "/bin/tini,--,/usr/local/bin/docker-entrypoint.sh" --cmd eswrapper --user 1000:0 --env ELASTIC_CONTAINER=true)
    ;;
  *)
    echo "cannot build $product $version: use OpenSearch 2 or Elasticsearch 8" >&2
    exit 2
    ;;
esac
analysis=$IMAGES/../assets/search/SecurityAnalysis.java
server=$product-$version-$(cat - "$analysis" <<<"${PLUGINS:-}" | sha256sum | cut -c 1-8)
work=$(mktemp -d "$CACHE/tree/search.XXXXXX")
trap 'rm -rf "$work"' EXIT
tree=$work/root

unpack_server() {
  maven_fetch "$work" "org.$product.distribution.integ-test-zip" "$product" "$version" zip
  python3 -m zipfile -e "$work/$product-$version.zip" "$work"
  mv "$work/$product-$version" "$tree$home"
  chmod 755 "$tree$home"/bin/*
  mkdir -p "$tree$home"/{data,logs,plugins,config/jvm.options.d}
  ln -s /opt/java/openjdk "$tree$home/jdk"
}

# The server listens on all addresses, and logs only to the console, because its home may be read-only.
configure() {
  local config=$tree$home/config
  printf 'cluster.name: "docker-cluster"\nnetwork.host: 0.0.0.0\n' >"$config/$product.yml"
  sed -i -E '/^[^#]*(Xlog:gc|Xloggc|GCLog|PrintGC|PrintTenuring|HeapDumpPath|ErrorFile)/d' "$config/jvm.options"
  cat >"$config/log4j2.properties" <<'END'
rootLogger.level = info
rootLogger.appenderRef.console.ref = console
appender.console.name = console
appender.console.type = Console
appender.console.layout.type = PatternLayout
appender.console.layout.pattern = [%d{ISO8601}][%-5p][%c{1}] [%node_name]%marker %m%n
END
}

# Usage: tool plugin|keystore ARGUMENT...
tool() { in_root "$tree" env {,"${prefix}_"}JAVA_HOME=/opt/java/openjdk "$home/bin/$product-$1" "${@:2}"; }

install_plugin() {
  local group artifact release
  IFS=: read -r group artifact release <<<"$1"
  maven_fetch "$tree/tmp" "$group" "$artifact" "$release" zip
  tool plugin install --batch "file:///tmp/$artifact-$release.zip"
  find "$tree$home/plugins" -name '*.sh' -exec chmod 755 {} +
}

# Elasticsearch's minimal distribution lacks the analyzer of its security index, so it could store no user.
install_analysis() {
  local plugin=$tree$home/plugins/security-analysis
  mkdir "$plugin"
  javac --release 17 -proc:none -d "$work/classes" -cp "$tree$home/lib/*" "$analysis"
  jar cf "$plugin/plugin.jar" -C "$work/classes" .
  printf '%s\n' name=security-analysis 'description=For tests' version=1 classname=SecurityAnalysis java.version=17 \
    "elasticsearch.version=$version" >"$plugin/plugin-descriptor.properties"
}

server_layer() {
  local plugin
  copy_tree jre17 "$tree"
  unpack_server
  configure
  for plugin in ${PLUGINS:-}; do install_plugin "$plugin"; done
  if [ "$product" = elasticsearch ]; then install_analysis; fi
  tool keystore create
  mkdir -p "$work/server/usr/share"
  mv "$tree$home" "$work/server/usr/share"
  save "$server" --root-owned --tree "$work/server" --own="$home"/{config,data,logs,plugins}="$owner"
}

jre17_layer
have "$server" || server_layer
user_files "$work/top" "$product" 1000 "$home"
install -D -t "$work/top/usr/local/bin" "$IMAGES/search/docker-entrypoint.sh"
mkdir "$work/top/usr/local/lib"
cc -shared -fPIC -O1 -o "$work/top/usr/local/lib/nofile.so" "$IMAGES/search/nofile.c"
mk "lab.local/$product:$version" "$archive" --layer "$(layer base)" --layer "$(layer jre17)" --layer "$(layer "$server")" \
  --root-owned --tree "$work/top" "${options[@]}" --workdir "$home" --expose 9200/tcp --expose 9300/tcp \
  --env "PATH=$home/bin:/opt/java/openjdk/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" \
  --env "${prefix}_HOME=$home" --env LANG=C.UTF-8 --env "SEARCH_PRODUCT=$product"
