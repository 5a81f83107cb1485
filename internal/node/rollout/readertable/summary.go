package readertable

import (
	"slices"
	"time"
)

// This file counts the readers of many channels in one query, for a list of channels.

// maxRejections limits Summary.Rejections.
const maxRejections = 3

// ChannelRef names a channel whose readers a query counts.
type ChannelRef struct {
	Namespace, Name string
	// Stable is the revision at which the channel's stable release became stable (Channel.StableSince).
	Stable uint64
	// Since is a time before which the channel had no readers.
	Since time.Time
}

// Summary counts the readers of a channel that haven't left.
type Summary struct {
	Total    int `json:"total"`
	Rejected int `json:"rejected"`
	Silent   int `json:"silent"`
	// FailOnStable counts the readers that failed on the stable release, even if they are now silent in a crash
	// back-off or run a candidate.
	FailOnStable int `json:"failOnStable"`
	// Incomplete says why readers of this channel may be missing. It is empty if none are.
	Incomplete string `json:"incomplete,omitempty"`
	// Rejections has the first rejecting readers, by name.
	Rejections []Rejection `json:"rejections,omitempty"`
}

// Rejection is a reader that can't run with its document.
type Rejection struct {
	Name       string `json:"name"`
	Reason     string `json:"reason,omitempty"`
	ExitStatus uint8  `json:"exitStatus,omitempty"`
}

// summarize returns a summary of each channel. It visits a namespace's rows once for each run of its channels,
// so the channels should be sorted.
func (t *Table) summarize(channels []ChannelRef, now time.Time) []Summary {
	summaries := make([]Summary, 0, len(channels))
	for len(channels) > 0 {
		namespace := channels[0].Namespace
		end := slices.IndexFunc(channels, func(c ChannelRef) bool { return c.Namespace != namespace })
		if end < 0 {
			end = len(channels)
		}
		summaries = append(summaries, t.summarizeNamespace(t.namespaces[namespace], channels[:end], now)...)
		channels = channels[end:]
	}
	return summaries
}

// summarizeNamespace is summarize for channels of one namespace. ns is nil if it has no readers.
func (t *Table) summarizeNamespace(ns *namespace, channels []ChannelRef, now time.Time) []Summary {
	summaries := make([]Summary, len(channels))
	rejecting := make([]firstRows, len(channels))
	indexOf := make(map[string]int, len(channels))
	gap, _ := t.gapOf(ns)
	for i, c := range channels {
		indexOf[c.Name] = i
		rejecting[i].limit = maxRejections
		// A channel that is younger than the gap has lost no report in it. That is so in a new cluster.
		if c.Since.Before(gap) {
			summaries[i].Incomplete = t.describeGap(ns, now)
		}
	}

	silentCutoff := now.Sub(t.start) - SilentAfter
	for r := range ns.each {
		i, isListed := indexOf[r.request.Channel]
		state := new(Query).stateOf(r, silentCutoff)
		if !isListed || state == Leaving {
			continue
		}
		summaries[i].Total++
		if state == Silent {
			summaries[i].Silent++
		}
		if state == Rejected {
			summaries[i].Rejected++
			rejecting[i].add(r)
		}
		if t.failsOnStable(r, channels[i].Stable, now) {
			summaries[i].FailOnStable++
		}
	}

	for i := range channels {
		rejecting[i].trim()
		for _, r := range rejecting[i].rows {
			summaries[i].Rejections = append(summaries[i].Rejections, Rejection{
				Name:       r.readerID[:r.nameBytes],
				Reason:     reasons[r.reason],
				ExitStatus: r.unpack(t.texts[r]).ExitStatus,
			})
		}
	}
	return summaries
}
