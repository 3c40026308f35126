"""`pilot adopt` on a real Kubernetes. `.ci/kubernetes-adopt` sets it up."""
