// Package plain converts between JSON or YAML and plain Go values: nil, bool, string, json.Number, []any and
// map[string]any. It also converts a text's charset. Package textfile explains its syntax errors.
//
// Numbers keep all their digits, and no error quotes a value. A plain value has no order, comments or lines;
// package tree keeps those. Package document calls it to validate, patch and render keys.
package plain
