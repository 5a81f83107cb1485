// Package pki defines Conclave's certificate identities, reloads certificates from
// disk, and issues them. Nodes, the operator and `node dev` use it. It imports only
// the standard library and internal/system/bounded.
//
// # Identities
//
// A URI in the subject alternative names (RFC 5280, section 4.2.1.6) identifies a
// certificate's holder:
//
//	conclave://CLUSTER/node/NAME   a node, on the peer port
//	conclave://CLUSTER/admin/NAME  an admin, on the operations and client ports
//	conclave://CLUSTER/user/NAME   a client, on the client port
//	conclave://CLUSTER/operator    the operator, on the operations port
//
// CLUSTER is the cluster ID, so clusters can share a CA. A certificate may name two
// clusters, which lets a recovery change the ID. DNS names play no part in an identity.
//
// # Loading
//
// A [Store] accepts new files only if the key matches, a trusted CA signed the
// certificate, and the certificate names the expected holder. Otherwise it logs the
// cause and keeps the old files. Each handshake uses the current certificate, and open
// connections continue. File sizes are limited, and no error or log shows a private key.
//
// # Renewal
//
// [Policy.Next] takes the time and the stored certificates, and returns the state to store
// next. [Policy.Follow] does the same for a CA that the user supplies. Both rotate a CA
// in three steps: trust the new CA, issue its certificates, drop the old CA. Members
// that reload between the steps always trust each other.
package pki
