#!/usr/bin/env bash
# Usage: node-init.sh NUMBER
# The PID 1 of a node: configures containerd, the kubelet and kube-proxy, and keeps them running.
set -u
. "$(dirname "$0")/env.sh"
[ $$ = 1 ] || fail "this script must run in a node's namespaces: use \`box node start\`"
number=$1
node=n$number
directory=$RUN/nodes/$node

hostname "$node"
mount --make-rshared /
mount --bind "$directory/var" /var || exit
mount -t tmpfs tmpfs /run || exit
mkdir -p /run/{netns,lock,sysctl} "$directory"/{cni,etc}
: >"$directory/etc/resolv.conf"
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables
# The kubelet would change these for the whole machine, so it gets plain files with the values that it expects.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  name=${setting%=*}
  echo "${setting#*=}" >"/run/sysctl/${name##*/}"
  mount --bind "/run/sysctl/${name##*/}" "/proc/sys/$name"
done

cat >"$directory/cni/10-lab.conflist" <<END
{"cniVersion":"1.0.0","name":"lab","plugins":[
 {"type":"bridge","bridge":"cni0","isGateway":true,"ipMasq":false,"hairpinMode":true,
  "ipam":{"type":"host-local","dataDir":"/run/cni-ipam","ranges":[[{"subnet":"$POD_NET.$number.0/24"}]],"routes":[{"dst":"0.0.0.0/0"}]}},
 {"type":"portmap","capabilities":{"portMappings":true},"backend":"nftables"}]}
END

cat >"$directory/containerd.toml" <<END
version = 3
root = "/var/lib/containerd"
state = "/run/containerd"
# This plugin would create /opt/containerd on the machine.
disabled_plugins = ["io.containerd.internal.v1.opt"]
[grpc]
  address = "/run/containerd/containerd.sock"
[plugins.'io.containerd.cri.v1.images']
  snapshotter = "overlayfs"
  [plugins.'io.containerd.cri.v1.images'.pinned_images]
    sandbox = "lab.local/pause:1"
[plugins.'io.containerd.cri.v1.runtime']
  restrict_oom_score_adj = true
  [plugins.'io.containerd.cri.v1.runtime'.cni]
    bin_dirs = ["$BIN/cni"]
    conf_dir = "$directory/cni"
  [plugins.'io.containerd.cri.v1.runtime'.containerd]
    default_runtime_name = "runc"
    [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"
      [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
        BinaryName = "$BIN/runc"
        SystemdCgroup = false
END

cat >"$directory/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: $NODE_NET.1$number
authentication: {anonymous: {enabled: false}, webhook: {enabled: true}, x509: {clientCAFile: $PKI/ca.crt}}
authorization: {mode: Webhook}
tlsCertFile: $PKI/$node.crt
tlsPrivateKeyFile: $PKI/$node.key
cgroupDriver: cgroupfs
cgroupRoot: /kubelab/$node
failCgroupV1: false
failSwapOn: false
oomScoreAdj: $(cat /proc/self/oom_score_adj)
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [$SERVICE_NET.0.10]
clusterDomain: cluster.local
resolvConf: $directory/etc/resolv.conf
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
evictionHard: {memory.available: 100Mi, nodefs.available: 1%, imagefs.available: 1%, nodefs.inodesFree: 1%}
nodeStatusUpdateFrequency: 4s
syncFrequency: 10s
makeIPTablesUtilChains: false
END

cat >"$directory/proxy.yaml" <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
clusterCIDR: $POD_NET.0.0/16
clientConnection: {kubeconfig: $PKI/proxy.conf}
hostnameOverride: $node
bindAddress: $NODE_NET.1$number
metricsBindAddress: 127.0.0.1:10249
oomScoreAdj: $(cat /proc/self/oom_score_adj)
conntrack: {maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
END

# Usage: supervise PROGRAM ARGUMENT...
supervise() {
  while true; do
    "$BIN/$1" "${@:2}" >>"$RUN/log/$node-$1.log" 2>&1
    echo "$1 exited with status $?"
    sleep 1
  done
}

supervise containerd --config "$directory/containerd.toml" &
until [ -S /run/containerd/containerd.sock ] && ctr version >/dev/null 2>&1; do sleep 0.1; done
for image in "$BOX"/images/*.tar; do
  ctr -n k8s.io images import --local --snapshotter overlayfs "$image"
done
supervise kubelet --config="$directory/kubelet.yaml" --kubeconfig="$PKI/$node.conf" --hostname-override="$node" \
  --node-ip="$NODE_NET.1$number" --root-dir=/var/lib/kubelet --v=1 &
supervise kube-proxy --config="$directory/proxy.yaml" &
wait
