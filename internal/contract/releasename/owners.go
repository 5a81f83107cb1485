package releasename

// Owners holds the channels of a namespace, to find the generated releases that none of them will ever delete. The
// zero value has no channel.
type Owners struct {
	// prefixes maps each channel's name to its prefix.
	prefixes map[string]string
	used     map[string]bool
}

// Add adds a channel, with the releases that it serves, may retry or can return to.
func (o *Owners) Add(channel, prefix string, used ...string) {
	if o.prefixes == nil {
		o.prefixes = map[string]string{}
		o.used = map[string]bool{}
	}
	o.prefixes[channel] = prefix
	for _, release := range used {
		o.used[release] = true
	}
}

// IsOrphan reports whether a release is unused, and has the generated name of a channel that was deleted. A channel
// that has moved to another prefix counts as deleted, because it no longer prunes its earlier releases. prefix and
// revision belong to the release.
func (o *Owners) IsOrphan(release, prefix string, revision uint64) bool {
	channel := ChannelOf(release, revision)
	if channel == "" || o.used[release] {
		return false
	}
	channelPrefix, exists := o.prefixes[channel]
	return !exists || channelPrefix != prefix
}
