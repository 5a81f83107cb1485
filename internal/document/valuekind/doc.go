// Package valuekind names the kinds of JSON values for messages, such as "a boolean".
//
// The node compares the kinds of whole keys, and the command line compares the kinds of the fields within files. The
// package parses nothing.
package valuekind
