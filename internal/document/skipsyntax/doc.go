// Package skipsyntax matches keys against the patterns that exempt templates from the syntax check.
//
// It promises the same result for --skip-syntax, a ConfigSet's spec.skipSyntax and the header Conclave-Skip-Syntax.
//
// It never looks at a value.
//
// Nodes, the command line and the operator call it.
package skipsyntax
