// Package s3 runs a real S3 server for tests: the Versity S3 Gateway, pinned in
// the module in the folder server.
//
// It provides one empty bucket with static keys, and stops the server with the
// test. The first use on a machine builds the server into the user's cache
// directory, which takes a few minutes.
//
// It never contacts another S3 server.
//
// The tests of backups call it.
package s3
