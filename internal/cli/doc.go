// Package cli is the conclave command line: the command tree, the commands for keys and
// settings, and the exit statuses. cmd/conclave calls Main.
//
// Results go to standard output, and everything else to standard error. An error says what to
// do next. The commands use HTTP only, and never open a node's files.
//
// A command has three parts, as in get.go: an options struct, a constructor that declares help and flags, and a
// run function. Package command holds the code that commands share. The packages access, backup, deploy,
// members, rollouts and transfer each hold a group of commands. The packages kubectl, localproxy and login reach
// a cluster and sign in.
//
//	main.go              the process: streams and signals
//	root.go              the tree, global flags and error output
//	exit.go              exit statuses
//	log_follow.go        log --follow, with log_position.go and log_outputs.go
//	txn_file.go          the parser of transaction files
//	txn_types.go         media types for a transaction's puts
//	other files          one command each, with its subcommands
//
// The tests here run whole command lines, including the commands of the subpackages.
package cli
