// Package document reads JSON, YAML, TOML, properties and dotenv. It merges files, renders
// many values as one file, validates values against JSON Schemas, and applies merge patches.
//
// What it promises
//   - Results depend only on the arguments. Numbers keep all their digits.
//   - Size, depth and validation steps are limited, and a Workspace limits memory.
//   - A value that a format can't carry is refused by key, never altered.
//   - Where a framework would read a merged file unlike its sources, the render warns.
//     test/e2e/frameworks checks this against the frameworks.
//
// What it never does: it does no I/O, loads no remote schema, and quotes no value
// in an error.
//
// pkg/config calls it before it proposes a write, never in Apply, so a library
// update can't make members diverge. The command line checks files with it.
//
// The schema library was chosen because its hooks allow counting steps. The YAML
// library exposes nodes, which allows limiting aliases and keeping digits.
//
// # Files
//
//	decode             JSON and YAML as plain values
//	check*             mistakes in a value that is being written
//	schema*            JSON Schemas
//	render*            many keys as one document
//	merge*             layers of keys, and merge patches
//	file*              layers of files, keeping order and comments
//	revert, summary    three-way merge; what changed between two values
//	workspace, errors  memory limits; errors
//
// The packages in the folder internal import only those below them in this list:
//
//	revert, summary  the work of the files of those names
//	threeway         merges of three texts
//	tree             files as trees that keep order, comments and lines
//	plain            JSON and YAML as plain values
//	docmodel         parts, formats, limits and errors
package document
