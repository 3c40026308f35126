"""`secure`, declared users and `pilot connect` on a real Kubernetes. `.ci/kubernetes-secure` sets it up."""
