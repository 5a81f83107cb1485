// Package schemacheck predicts what a change of keys would do to a namespace: whether its files parse and satisfy
// their schemas, and what readers would get once they merge its layers.
//
// It is the one implementation of "check" and of the checks of "import --strict", so that a pull request that
// passes the first passes the second. It writes nothing, and needs the read permission only on the prefixes that
// it checks.
//
//	predict.go    the input, the report and the steps between them
//	files.go      each file alone: syntax and emptying
//	store.go      reading the keys and channels that the caller may see
//	stacks.go     which keys readers merge
//	merged.go     each merged document, before and after the change
//	losses.go     sections and files that readers would lose; layer_changes.go does that for layers
//	misnamed.go   files whose names differ between the layers
//	changes.go    fields that change their kind, or stop overriding
//	pairs.go      overlays that are named for their layer
//	validate.go   applying the schemas; validate_node.go has a node apply them
//	imported.go   the files that a ConfigSet imports from channels
//	declared.go   the schemas of a ConfigSet, which replace the stored ones
package schemacheck
