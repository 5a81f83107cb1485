// Package command holds the code that all commands share. Env is one run of the command line: streams,
// global flags and credentials. Run functions use it to connect and to print.
//
// The package knows no command by name. A command adds its own error advice with WithHints.
//
//	env.go                   Env
//	arguments.go             positional arguments, RunE, usage errors
//	flags.go, size.go        flags of several commands
//	normalize.go             white space and letter case in flags
//	complete.go, help.go     shell completion; groups of flags in the help
//	connect.go, adapter.go   clients for the client ports
//	login.go, kube.go        credentials; reaching a RaftCluster through kubectl
//	context.go, cluster.go   saved contexts; naming the cluster that a command reaches
//	idempotency.go           generated idempotency keys
//	slow_check.go            waiting while a node checks a large change
//	txn_limit.go, prune.go   transaction limits; deleting many keys, and the undo hint
//	input.go, editor.go      files, prompts and the editor
//	output.go, escape.go     text, JSON and YAML; escaping for terminals
//	mask.go                  hiding the values of sensitive keys
//	diff.go, progress.go     diffs and progress lines
//	warn.go                  warnings, and the optional reads behind them
//	prefix.go                refusing mistyped prefixes and overlays
//	message.go               the text of an error
//	advice.go, remedies.go   what to do after an error
package command
