// Package configsync is the driver that the controllers of ConfigSet, ConfigExport and
// ConfigChannel share. It connects a resource to its store, watches prefixes
// and writes the status.
//
// Every request to a store asserts the resource's identity, so the nodes decide
// what it may do. A controller starts once its CRD and rights exist, and its
// failure never stops the operator. No cache holds a configuration value.
//
// A pass reads from the API server, and watches only wake it. A resource with nothing to do
// rests (rest.go): it gets no pass while the store gives the same answers, and the objects
// that it has read keep their versions (inputs.go). The API server must confirm those again
// and again, so a watch that hangs (feed.go) only delays a pass.
//
// Packages configset, configexport and configchannel call it.
package configsync
