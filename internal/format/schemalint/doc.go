// Package schemalint finds the keywords of a JSON Schema that validators ignore, such as min for minimum.
//
// It promises a bounded number of warnings, each one line of ASCII, and none for extensions such as x-order.
//
// It never refuses a schema, because the specification allows unknown keywords.
//
// The node, the command line and the operator call it wherever they take a schema.
package schemalint
