package remedy

// The rules by which a node refuses a harmful change. They are the values of client.Harm.Rule.
const (
	RuleSyntax        = "syntax"
	RuleEmptied       = "emptied"
	RuleForm          = "form"
	RuleMerge         = "merge"
	RuleLostSection   = "lost_section"
	RuleSchema        = "schema"
	RuleKeyword       = "keyword"
	RuleEmptyLayer    = "empty_layer"
	RuleBaseLast      = "base_last"
	RuleRenamed       = "renamed"
	RuleReleaseLayers = "release_layers"
	RuleUndone        = "undone"
)

// ForcedMark starts the reason of a change for which force has overridden a rule.
const ForcedMark = "[forced]"

// ProtectKey is the name of the key by which the operator recognizes a ConfigSet that conclave protect has generated.
const ProtectKey = ".protect"
