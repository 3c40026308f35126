# shellcheck shell=bash disable=SC2034
# The paths, addresses and process handling that the box's scripts share.
SOURCES=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
BOX=$(realpath -m "${KUBERNETES_BOX:-${XDG_CACHE_HOME:-$HOME/.cache}/pilotmesh/kubernetes-box}")
BIN=$BOX/bin
RUN=$BOX/run
PKI=$RUN/pki

BRIDGE=kb0
# This machine is $NODE_NET.1. Node N is $NODE_NET.1N, and its pods are in $POD_NET.N.0/24.
NODE_NET=10.89.0
POD_NET=10.244
SERVICE_NET=10.96

export KUBERNETES_BOX=$BOX KUBECONFIG=$PKI/admin.conf PATH=$BIN:$PATH
# Otherwise, every call of ctr warns about cgroup v1.
export CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=true

fail() {
  echo "Kubernetes box: $*" >&2
  exit 1
}

pid_of() { cat "$RUN/pid/$1"; }

# Usage: is_running NAME
# After a reboot, the recorded ID may belong to another process, so this looks for the mark that `start` sets. A zombie has none.
is_running() {
  [ -s "$RUN/pid/$1" ] && grep -qszxF "BOX_COMPONENT=$1" "/proc/$(pid_of "$1")/environ"
}

# Usage: start NAME COMMAND...
start() {
  if is_running "$1"; then return; fi
  mkdir -p "$RUN/log" "$RUN/pid"
  BOX_COMPONENT=$1 setsid nohup "${@:2}" >>"$RUN/log/$1.log" 2>&1 </dev/null &
  echo $! >"$RUN/pid/$1"
}

# Usage: signal SIGNAL NAME
signal() {
  is_running "$2" || fail "$2 is not running"
  kill "-$1" "$(pid_of "$2")"
}

# Usage: stop NAME
stop() {
  if is_running "$1"; then signal KILL "$1"; fi
  while is_running "$1"; do sleep 0.1; done
  rm -f "$RUN/pid/$1"
}
