// Package clusterdns resolves the names of Kubernetes Services without asking a resolver outside the cluster.
//
// Members and the operator use names such as cfg-0.cfg-peers.prod.svc, which work in any cluster domain. With a low
// ndots option, the system's resolver tries such a name as it is before it tries the search domains. The cluster's DNS
// server forwards that query to the outside, so each lookup hangs while the outside resolver is down. This package
// appends the cluster domain itself.
//
// It never caches an answer, and leaves every name that doesn't end in .svc to the system's resolver.
//
// The node's peer discovery and dialer call it, and so does the operator.
package clusterdns
