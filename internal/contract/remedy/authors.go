package remedy

// The operator acts for a resource under a name such as "configset:pay/db", which access.Assertion.Caller makes.
// The store records it as the author of a write or a release, and as the starter of a rollout. The console's
// ui/owner.js and views/withdrawal.js repeat these prefixes.
const (
	// ConfigSetAuthor precedes a ConfigSet's NAMESPACE/NAME.
	ConfigSetAuthor = "configset:"
	// ConfigChannelAuthor precedes a ConfigChannel's NAMESPACE/NAME.
	ConfigChannelAuthor = "configchannel:"
)
