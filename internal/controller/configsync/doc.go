// Package configsync is the driver that the controllers of ConfigSet, ConfigExport and
// ConfigChannel share. It connects a resource to its store, watches prefixes
// and writes the status.
//
// Every request to a store asserts the resource's identity, so the nodes decide what it may do. A controller
// starts once its CRD and permissions exist, and its failure never stops the operator. No cache holds a
// configuration value.
//
// A reconcile reads from the API server, and watches only trigger it. A resource with nothing to do is idle
// (idle.go): it isn't reconciled while the store gives the same responses, and the objects that it has read keep
// their versions (inputs.go). The driver confirms those versions with the API server periodically, so a watch
// that hangs (feed.go) only delays a reconcile.
//
// Packages configset, configexport and configchannel call it.
package configsync
