// Package exchange reads and writes keys in file formats. It writes JSON lines,
// directories and ConfigMaps. It reads those, Consul and etcd exports, .env and
// .properties files, and nested JSON or YAML. docs/reference/files.md describes each.
//
// It promises that exported values read back byte for byte, and that every key,
// media type and value size in a Source is valid for a node. An error names the
// file and the position in it.
//
// It never contacts a cluster, prints, expands a variable, or quotes a value in
// a message.
//
// internal/cli calls it for import and export, which also writes ConfigSets, and for
// check, which reads them. The ConfigSet controller merges its keys with the same code.
package exchange
