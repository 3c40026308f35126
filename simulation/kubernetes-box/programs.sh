#!/usr/bin/env bash
# Links the programs in BOX_PROGRAMS into the box, and builds or downloads those that are still missing.
set -euo pipefail
. "$(dirname "$0")/env.sh"
kubernetes=v1.37.2
containerd=v2.4.2
runc=v1.5.2
cni=v1.9.1
coredns=v1.15.0
export GOFLAGS="-buildvcs=false -modcacherw" CGO_ENABLED=0

link_given() {
  local given file link
  [ -d "$BOX_PROGRAMS" ] || fail "BOX_PROGRAMS is $BOX_PROGRAMS, which is not a directory"
  given=$(realpath "$BOX_PROGRAMS")
  for file in "$given"/* "$given"/cni/*; do
    link=$BIN/${file#"$given"/}
    if [ -f "$file" ] && [ ! "$file" -ef "$link" ]; then ln -sf "$file" "$link"; fi
  done
}

# Usage: enter_module MODULE@VERSION
enter_module() {
  local directory
  command -v go >/dev/null || fail "building $1 needs Go: install it, or set BOX_PROGRAMS"
  directory=$(cd / && go mod download -json "$1" | jq --raw-output .Dir)
  cd "$directory"
}

# Usage: enter_own_module DIRECTORY MODULE
# Copies a directory of src, and gives it the dependencies of Kubernetes. Go ignores a dependency's `replace` directives,
# so this repeats them with the published versions of the staging modules.
enter_own_module() {
  local directory=$BOX/build/$1
  rm -rf "$directory"
  cp -r "$SOURCES/src/$1" "$directory"
  enter_module "k8s.io/kubernetes@$kubernetes"
  sed -E -e "s|^module .*|module $2|" -e "s|=> \./staging/src/(\S+)|=> \1 v0.${kubernetes#v1.}|" go.mod >"$directory/go.mod"
  cat go.sum >"$directory/go.sum"
  cd "$directory"
}

build_kube() {
  local flags="-s -w" minor=${kubernetes#v1.} package
  enter_own_module k8s kubelab
  go mod edit -require "k8s.io/kubernetes@$kubernetes"
  go mod tidy
  for package in k8s.io/component-base/version k8s.io/client-go/pkg/version; do
    flags+=" -X $package.gitVersion=$kubernetes -X $package.gitMajor=1 -X $package.gitMinor=${minor%.*}"
    flags+=" -X $package.gitCommit=0000000000000000000000000000000000000000 -X $package.gitTreeState=clean"
  done
  go build -trimpath -tags grpcnotrace -ldflags "$flags" -o "$BIN/kube" .
}

build_coredns() {
  enter_own_module coredns kubelab-coredns
  go get "github.com/coredns/coredns@$coredns"
  go mod tidy
  go build -trimpath -tags grpcnotrace -ldflags "-s -w" -o "$BIN/coredns" .
}

build_runc() {
  pkg-config --exists libseccomp || fail "building runc needs libseccomp-dev and pkg-config: install them, or set BOX_PROGRAMS"
  enter_module "github.com/opencontainers/runc@$runc"
  CGO_ENABLED=1 go build -trimpath -tags "seccomp netgo osusergo" \
    -ldflags "-s -w -X main.version=${runc#v} -extldflags -static" -o "$BIN/runc" .
}

build_containerd() {
  local module=github.com/containerd/containerd/v2
  enter_module "$module@$containerd"
  go build -trimpath -tags "no_btrfs no_zfs no_devmapper no_tracing osusergo netgo" \
    -ldflags "-s -w -X $module/version.Version=$containerd" -o "$BIN/" ./cmd/{containerd,containerd-shim-runc-v2,ctr}
}

build_cni() {
  enter_module "github.com/containernetworking/plugins@$cni"
  go build -trimpath -ldflags "-s -w" -o "$BIN/cni/" ./plugins/{main/bridge,main/loopback,ipam/host-local,meta/portmap}
}

download_busybox() {
  cd "$BOX/build"
  rm -rf busybox busybox-static_*.deb
  apt-get -qq download busybox-static || fail "cannot download busybox-static: run \`apt-get update\`, or set BOX_PROGRAMS"
  dpkg-deb --extract busybox-static_*.deb busybox
  find busybox -type f -path '*/bin/busybox' -exec install {} "$BIN/busybox" \;
}

mkdir -p "$BIN/cni" "$BOX/build"
exec 9>"$BOX/programs.lock"
flock 9
find "$BIN" -xtype l -delete
if [ -n "${BOX_PROGRAMS:-}" ]; then link_given; fi

[ -e "$BIN/runc" ] || build_runc
[ -e "$BIN/busybox" ] || download_busybox
[ -e "$BIN/kube" ] || build_kube
[ -e "$BIN/containerd" ] || build_containerd
[ -e "$BIN/cni/bridge" ] || build_cni
[ -e "$BIN/coredns" ] || build_coredns
for name in etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl provisioner; do
  [ -e "$BIN/$name" ] || ln -s kube "$BIN/$name"
done
if [ ! -e "$BIN/helm" ]; then
  helm=$("$SOURCES/../../.ci/helm")
  ln -s "$helm" "$BIN/helm"
fi
