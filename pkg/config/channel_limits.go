package config

import "fmt"

// ManyChannelsLevel is the feature level from which a namespace holds more channels and releases.
const ManyChannelsLevel = 7

// The limits of one namespace from ManyChannelsLevel on. Apply depends on them.
const (
	manyChannels = 256
	// manyReleases holds five for each channel, and leaves room for those that people name.
	manyReleases = 1500
)

// ChannelLimit returns the number of channels that one namespace holds at a feature level.
func ChannelLimit(level uint64) int {
	if level < ManyChannelsLevel {
		return MaxChannels
	}
	return manyChannels
}

// ReleaseLimit returns the number of releases that one namespace holds at a feature level.
func ReleaseLimit(level uint64) int {
	if level < ManyChannelsLevel {
		return MaxReleases
	}
	return manyReleases
}

// namespaceFullError is an ErrTooMany that names the limit.
type namespaceFullError struct {
	// items is "channels" or "releases".
	items string
	limit func(level uint64) int
	level uint64
}

func (e *namespaceFullError) Error() string {
	text := fmt.Sprintf("the namespace has its limit of %d %s; delete one", e.limit(e.level), e.items)
	if e.level < ManyChannelsLevel {
		text += fmt.Sprintf(", or raise the feature level to %d, which allows %d", ManyChannelsLevel, e.limit(ManyChannelsLevel))
	}
	return text
}

func (*namespaceFullError) Unwrap() error { return ErrTooMany }
