// Serve runs a solo node for the Go client's examples. It prints the node's URL, and stops when its standard input
// ends.
package main
