// Package tree parses JSON, YAML, TOML, properties and dotenv into trees of nodes, merges two trees, and writes
// a tree as JSON, YAML or TOML. A [Node] keeps its order, spelling, comments and line.
//
// It knows no options and gives no warnings. Packages document, revert and summary call it.
//
//	node.go        Node, Document and the merge
//	parse.go       Forest, which parses sources within one budget
//	json.go, yaml*.go, toml.go, flat.go    the formats
//	conditions.go  the fields that tie a document to Spring profiles
package tree
