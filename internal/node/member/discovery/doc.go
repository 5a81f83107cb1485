// Package discovery finds a cluster's nodes in the DNS records of a StatefulSet's headless Service.
//
// Each pod has an SRV record with its name and port. Peers looks them up once. Await repeats the
// lookup until enough pods of the caller's StatefulSet exist. Both return host names, because a
// recreated pod gets a new IP address.
//
// It returns only peers that the Service publishes, and accepts a limited number of records. Missing
// records and failing name servers are normal while a cluster starts, so Await retries until its
// context ends. Each error names the record.
//
// It never tries another kind of lookup, caches an answer or contacts a peer.
//
// internal/node calls it before a cluster exists.
package discovery
