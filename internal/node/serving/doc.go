// Package serving is the folder of the packages that serve a member's clients.
//
// A request enters through clientport, and httpapi parses it. Package gate has identity authenticate the caller, checks
// the permissions, and calls the store. Start with gate/doc.go. The folder itself has no code.
package serving
