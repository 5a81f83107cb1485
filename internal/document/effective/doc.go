// Package effective says what the readers of an environment get, and how an edit or a rollout changes that. An
// environment is a list of layers, such as base/ and prod/.
//
// Every answer comes from a render, so none can disagree with the values that readers get. The console shows these
// answers, and merges nothing itself. The package does no I/O: its callers read the keys and check the permissions.
//
// # Files
//
//	value      the merged value of one name, and the key that set each field
//	describe   whether a name has fields, and which of their spellings are one setting
//	promote    the copy of a field into an environment, which changes no other field
//	preview    the files and fields that differ between two states of an environment
//	marks      the changes that another channel hasn't run, or has taken back
package effective
