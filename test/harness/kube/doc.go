// Command kube runs a real multi-node Kubernetes on one Linux machine. It needs root but no
// container engine, and takes its programs from conda-forge and Debian.
//
// Each node is a network namespace and a mount namespace with its own containerd, kubelet and
// kube-proxy. Another network namespace holds the control plane (etcd, API server, controller manager,
// scheduler) and the bridge that connects the nodes. All processes run under a cgroup with the
// cluster's name, which is how kube finds them later.
//
// Controller tests use only the etcd, kube-apiserver and kubectl binaries. End-to-end tests run in
// the whole cluster, and can disconnect nodes or power them off.
//
// It ends only processes that it started. After kube down, no process, namespace, mount, cgroup or
// file of the cluster remains. Nodes pull only from the cluster's own registries, and can't reach another network.
package main
