package feature

// NewestLevel is the newest feature level that this program supports. A release raises it when it adds a
// command or layout that the previous release can't read. Members of both releases can run together until
// Settings.FeatureLevel is raised.
const NewestLevel = 9

// MinLevel is the lowest feature level at which a node takes writes. A node raises an older store first, so the
// levels below exist only in stored data, and only the state machine and the decoders know them.
const MinLevel = 9

// FirstLevel is the level of an empty state.
const FirstLevel = 1

// AccessLevel is the feature level that adds access documents and authors.
const AccessLevel = 3

// ReleaseLevel is the feature level that adds releases and large transactions.
const ReleaseLevel = 4

// ChannelLevel is the feature level that adds channels.
const ChannelLevel = 5

// FloorLevel is the feature level that adds purges, and a floor (oldest readable revision) for each namespace.
const FloorLevel = 5

// SensitiveLevel is the feature level that adds sensitive prefixes.
const SensitiveLevel = 5

// ReasonLevel is the feature level that adds a reason to any write, and Revert.
const ReasonLevel = 5

// FleetLevel is the feature level that adds Channel.Held, Channel.StableThrough and Channel.Fleet.
const FleetLevel = 6

// CompressionLevel is the feature level from which a Store compresses large commands.
const CompressionLevel = 6

// EventLevel is the feature level from which history keeps events.
const EventLevel = 6

// ScrubResetLevel is the feature level from which a purge also clears the cursor of the periodic state hashing
// (the scrub), which could name a purged key.
const ScrubResetLevel = 6

// RetryLevel is the feature level that adds Channel.Attempt and RolloutDocument.Awaited.
const RetryLevel = 7

// ManyChannelsLevel is the feature level from which a namespace holds more channels and releases.
const ManyChannelsLevel = 7

// PolicyEventLevel is the feature level from which a change of a channel's policy is an event.
const PolicyEventLevel = 7

// LayersLevel is the feature level that adds the layers of channels and releases.
const LayersLevel = 8

// RetentionLevel is the feature level that adds the archive, the setting HistoryVersions and a fairer order of
// pruning. From this level on, the releases of a namespace share the versions of keys.
const RetentionLevel = 9
