#!/usr/bin/env bash
# Creates the cluster's certificates and kubeconfigs, unless they exist.
set -euo pipefail
. "$(dirname "$0")/env.sh"
[ ! -e "$PKI/done" ] || exit 0
mkdir -p "$PKI"
cd "$PKI"

key() { openssl ecparam -name prime256v1 -genkey -noout -out "$1.key"; }

authority() {
  key "$1"
  # Python refuses an authority without this extension.
  openssl req -x509 -new -key "$1.key" -days 3650 -subj "/CN=$1" -addext keyUsage=critical,keyCertSign -out "$1.crt"
}

# Usage: certificate NAME AUTHORITY SUBJECT [ALTERNATIVE_NAMES]
certificate() {
  local extensions=(basicConstraints=CA:FALSE keyUsage=digitalSignature "extendedKeyUsage=serverAuth,clientAuth")
  if [ $# = 4 ]; then extensions+=("subjectAltName=$4"); fi
  key "$1"
  printf '%s\n' "${extensions[@]}" >extensions
  openssl req -new -key "$1.key" -subj "$3" |
    openssl x509 -req -CA "$2.crt" -CAkey "$2.key" -CAcreateserial -days 3650 -extfile extensions -out "$1.crt" 2>openssl.log ||
    fail "cannot sign $1.crt: see $PKI/openssl.log"
}

# Usage: client NAME SERVER SUBJECT [ALTERNATIVE_NAMES]
client() {
  certificate "$1" ca "${@:3}"
  cat >"$1.conf" <<END
apiVersion: v1
kind: Config
clusters: [{name: lab, cluster: {server: "https://$2:6443", certificate-authority: $PKI/ca.crt}}]
users: [{name: $1, user: {client-certificate: $PKI/$1.crt, client-key: $PKI/$1.key}}]
contexts: [{name: lab, context: {cluster: lab, user: $1}}]
current-context: lab
END
}

authority ca
authority front-proxy-ca
openssl genrsa -out sa.key 2048
openssl pkey -in sa.key -pubout -out sa.pub
names=$(printf 'DNS:%s,' localhost kubernetes kubernetes.default{,.svc,.svc.cluster.local})
certificate apiserver ca /CN=kube-apiserver "${names}IP:127.0.0.1,IP:$SERVICE_NET.0.1,IP:$NODE_NET.1"
certificate kubelet-client ca /O=system:masters/CN=kube-apiserver-kubelet-client
certificate front-proxy-client front-proxy-ca /CN=front-proxy-client
client admin 127.0.0.1 /O=system:masters/CN=admin
client kcm 127.0.0.1 /CN=system:kube-controller-manager
client scheduler 127.0.0.1 /CN=system:kube-scheduler
client proxy "$NODE_NET.1" /CN=system:kube-proxy
for number in {1..9}; do
  client "n$number" "$NODE_NET.1" "/O=system:nodes/CN=system:node:n$number" "DNS:n$number,IP:$NODE_NET.1$number"
done
touch "$PKI/done"
