// Package schemalint finds the keywords of a JSON Schema that validators ignore, such as min for minimum.
//
// It promises a bounded number of warnings, each one line of ASCII, and none for extensions such as x-order.
//
// It never counts an unknown keyword as a mistake, because the specification allows those. The exception is a near miss
// of a keyword that checks values, such as requierd.
//
// The node, the command line and the operator call it wherever they take a schema.
package schemalint
