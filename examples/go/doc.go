// This example follows a Conclave channel, and reports whether each change works.
package main
