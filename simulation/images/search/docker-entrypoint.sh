#!/usr/bin/env bash
# The entry point of the test images of OpenSearch and Elasticsearch. It accepts the variables that the official images document.
set -euo pipefail
umask 0002
product=$SEARCH_PRODUCT
home=/usr/share/$product
settings=()
if [ "$product" = opensearch ]; then
  group=1000
  config=${OPENSEARCH_PATH_CONF:-$home/config}
else
  group=0
  config=${ES_PATH_CONF:-$home/config}
fi

# Both cluster.name=x and ES_SETTING_CLUSTER_NAME=x become -Ecluster.name=x. Two underscores stand for one.
read_settings() {
  local name value
  while IFS='=' read -r -d '' name value; do
    [ -n "$value" ] || continue
    if [[ $name =~ ^[a-z0-9_]+\.[a-z0-9_]+ ]]; then
      settings+=("-E$name=$value")
    elif [[ $product == elasticsearch && $name == ES_SETTING_* ]]; then
      name=$(tr 'A-Z_' 'a-z.' <<<"${name#ES_SETTING_}")
      settings+=("-E${name//../_}=$value")
    fi
  done < <(env -0)
}

configure_security_plugin() {
  if [ "${DISABLE_SECURITY_PLUGIN:-}" = true ]; then
    settings+=(-Eplugins.security.disabled=true)
  elif [ "${DISABLE_INSTALL_DEMO_CONFIG:-}" != true ]; then
    bash "$home/plugins/opensearch-security/tools/install_demo_configuration.sh" -y -i -s
  fi
}

store_elastic_password() {
  [ -e "$config/elasticsearch.keystore" ] || bin/elasticsearch-keystore create
  if ! bin/elasticsearch-keystore list | grep -qxF bootstrap.password; then
    printf %s "$ELASTIC_PASSWORD" | bin/elasticsearch-keystore add -x bootstrap.password
  fi
}

case ${1:-} in
  "$product" | eswrapper) shift ;;
  '' | -*) ;;
  *) exec "$@" ;;
esac
if [ "$(id -u)" = 0 ]; then exec setpriv --reuid=1000 --regid=$group --keep-groups -- "$0" "$product" "$@"; fi
if [ "${LAB_NOFILE:-}" = fake ]; then export LD_PRELOAD=/usr/local/lib/nofile.so; fi
cd "$home"
if [ -w "$config" ] && [ -z "$(ls -A "$config")" ]; then cp -r config/. "$config"; fi
read_settings
if [ -d plugins/opensearch-security ]; then configure_security_plugin; fi
if [ "$product" = elasticsearch ] && [ -n "${ELASTIC_PASSWORD:-}" ]; then store_elastic_password; fi
exec "bin/$product" "$@" "${settings[@]}"
