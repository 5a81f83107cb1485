// Package tokenfile reads files of bearer tokens for the operations port and the client ports.
package tokenfile
