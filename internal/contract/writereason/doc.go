// Package writereason writes and reads the reasons that a ConfigSet records with its writes.
//
// A revision in the store's history has an author and a reason, and no other metadata. So these reasons are a stored
// format: the history of every release has them, and they never change.
//
// internal/controller/configset writes them. The commands explain and purge read them.
package writereason
