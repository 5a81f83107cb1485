package remedy

// The command line recognizes these parts of a node's messages, where a response has no code for them. Released
// nodes and commands use the same texts, so none of them may change.
const (
	// DeleteKeys starts the advice in the detail of the code disk_full.
	DeleteKeys = "; delete keys"
	// ChangeConfigSet ends the warning about a write to a key that a ConfigSet manages.
	ChangeConfigSet = "change the ConfigSet instead"
)
