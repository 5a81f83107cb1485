// Package agent keeps a file, a directory tree or a program's environment variables in sync with a rendered
// document of the store.
//
// One goroutine long-polls the store. The loop in Run owns all state and takes each
// document through these steps: validate, stage, check, save the copy, rename, notify.
// A rejected document changes nothing. Errors and logs never contain values.
//
//	options.go, command.go    flags, and commands that run without a shell
//	follow.go, request.go     reading the store; transport.go has the connections
//	agent.go, start.go        the loop, and the first document
//	receive.go                when a new document is applied or retried
//	content.go, template*.go  validating a document and turning it into content
//	variables.go              the limits and reserved names of environment variables
//	apply.go                  the steps from content to a destination
//	destination.go            what file.go (--to) and tree*.go (--to-dir) have in common
//	maintenance.go            repairing the destination and rereading the template
//	notify.go                 --on-change
//	program.go, process.go    supervising the program; system_*.go has the system calls
//	report.go, probe.go       feeding package verdict, which decides what the agent reports; --probe
//	copies.go                 --copy and --fallback
//	status.go, metrics.go     --status; leave.go has its route for a pod that drains
package agent
