// Package kubectl reaches a RaftCluster by running the user's kubectl. It reads the
// resource, its CA and tokens, and forwards the members' ports to loopback.
//
// It uses only the user's Kubernetes permissions, names a missing permission in its error, and stops every
// process that it starts.
//
// It never links client-go, reads a kubeconfig, or puts a token in a file or an argument.
//
// internal/cli calls it for --cluster and as kubectl conclave.
package kubectl
