// Package forward carries a client's linearizable read to a current peer, and the response back.
// Package httpapi decides when to forward, and serves the read at the peer. Package node connects
// both ends to the peer port.
//
// A read takes one hop. The peer passes its own read barrier, verifies the client's credentials,
// applies its own access rules and audits the client. Nothing on the client port marks a request as
// forwarded, so a client can't pose as a member.
//
// The sender limits its queue (maxPending) and the attempts for each read (maxAttempts). The peer
// limits its concurrent reads (maxServing) and each response (MaxResponseBytes). A read beyond these
// limits doesn't fail, but waits for its own member's read barrier.
//
// Without peer TLS, nothing proves who sent a read. So the sender forwards no credentials that depend
// on a secure connection, and the peer accepts none.
package forward
