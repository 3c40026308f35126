#!/usr/bin/env bash
# Starts the control plane, the nodes and the add-ons. Components that are running stay as they are.
set -euo pipefail
. "$(dirname "$0")/env.sh"
nodes=${NODES:-2}
[[ $nodes == [1-9] ]] || fail "NODES is $nodes: set it to a number from 1 to 9"
for needed in ip:iproute2 nft:nftables openssl:openssl pgrep:procps python3:python3 nsenter:util-linux; do
  command -v "${needed%:*}" >/dev/null || fail "${needed%:*} is not in PATH: install ${needed#*:}"
done
for directory in "$BOX" "${BOX_PROGRAMS:-$BIN}"; do
  case $(realpath -m "$directory") in
    /var/* | /run/*) fail "nodes have their own /var and /run, and cannot read $directory: choose another directory" ;;
  esac
done

wait_for() {
  local deadline=$((SECONDS + 180))
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || fail "timed out waiting for \`$*\`: see the logs in $RUN/log"
    sleep 0.2
  done
}

component() { start "$1" "$BIN/$1" "${@:2}"; }

"$SOURCES/programs.sh"
"$SOURCES/images.sh"
"$SOURCES/pki.sh"
cd "$BOX"
if ! ip link show "$BRIDGE" >/dev/null 2>&1; then
  ip link add "$BRIDGE" type bridge
  ip address add "$NODE_NET.1/24" dev "$BRIDGE"
  ip link set "$BRIDGE" up
fi

clients=http://127.0.0.1:2379
peers=http://127.0.0.1:2380
component etcd --name lab --data-dir "$RUN/etcd" --unsafe-no-fsync --log-level warn \
  --listen-client-urls $clients --advertise-client-urls $clients \
  --listen-peer-urls $peers --initial-advertise-peer-urls $peers --initial-cluster lab=$peers
# The short tolerations and grace period evict the pods of a dead node within a minute.
component kube-apiserver --etcd-servers=$clients --bind-address=0.0.0.0 --secure-port=6443 \
  --advertise-address="$NODE_NET.1" --service-cluster-ip-range="$SERVICE_NET.0.0/16" \
  --tls-cert-file="$PKI/apiserver.crt" --tls-private-key-file="$PKI/apiserver.key" --client-ca-file="$PKI/ca.crt" \
  --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction --anonymous-auth=true \
  --service-account-issuer=https://kubernetes.default.svc.cluster.local \
  --service-account-key-file="$PKI/sa.pub" --service-account-signing-key-file="$PKI/sa.key" \
  --kubelet-client-certificate="$PKI/kubelet-client.crt" --kubelet-client-key="$PKI/kubelet-client.key" \
  --kubelet-certificate-authority="$PKI/ca.crt" --kubelet-preferred-address-types=InternalIP \
  --requestheader-client-ca-file="$PKI/front-proxy-ca.crt" --requestheader-allowed-names=front-proxy-client \
  --requestheader-extra-headers-prefix=X-Remote-Extra- --requestheader-group-headers=X-Remote-Group \
  --requestheader-username-headers=X-Remote-User --enable-aggregator-routing=true \
  --proxy-client-cert-file="$PKI/front-proxy-client.crt" --proxy-client-key-file="$PKI/front-proxy-client.key" \
  --default-not-ready-toleration-seconds=30 --default-unreachable-toleration-seconds=30 \
  --allow-privileged=true --profiling=false
wait_for kubectl get --raw /readyz
component kube-controller-manager --{,authentication-,authorization-}kubeconfig="$PKI/kcm.conf" \
  --bind-address=127.0.0.1 --leader-elect=false --use-service-account-credentials=true \
  --service-account-private-key-file="$PKI/sa.key" --root-ca-file="$PKI/ca.crt" \
  --cluster-signing-cert-file="$PKI/ca.crt" --cluster-signing-key-file="$PKI/ca.key" \
  --node-monitor-period=2s --node-monitor-grace-period=20s
component kube-scheduler --{,authentication-,authorization-}kubeconfig="$PKI/scheduler.conf" \
  --bind-address=127.0.0.1 --leader-elect=false
component provisioner --kubeconfig="$KUBECONFIG" --dir=/var/local-pv --node-dirs="$RUN/nodes/%s/var/local-pv"

for number in $(seq "$nodes"); do "$SOURCES/node.sh" start "$number"; done
kubectl apply -f "$SOURCES/addons.yaml" >/dev/null
for number in $(seq "$nodes"); do
  wait_for kubectl wait --for=condition=Ready "node/n$number"
  # After a restart, the Node object is still Ready from the previous run.
  wait_for "$SOURCES/node.sh" sh "$number" "$BIN/ctr" version
done
for name in etcd kube-apiserver kube-controller-manager kube-scheduler provisioner; do
  is_running $name || fail "$name has exited: see $RUN/log/$name.log"
done
kubectl -n kube-system rollout status deployment/coredns --timeout=120s >/dev/null
kubectl get nodes -o wide
