// Package atomicfile replaces files so that a crash leaves the old content or the
// new, but never a mix. It writes and syncs a staged file, which is then renamed.
//
// It takes no locks, so each staged name must have a single writer.
//
// The Go client, the agent, backups and the node call it. It is in pkg, not in internal, only because pkg/client needs
// it and must import no internal package.
package atomicfile
