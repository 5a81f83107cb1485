//go:build linux

package main

import (
	"context"
	"slices"
)

// A scene is one kind of overload. Its CPU quotas are a scale model of a larger fleet on larger members.
type scene struct {
	name        string
	description string
	// play runs on a ready cluster without quotas, and returns a count for each measure.
	play     func(context.Context, *stage) (counts, error)
	measures []measure
	// soleMember is set if the scene measures the Go client with one member. It has no variants, and no etcd.
	soleMember bool
	// cutsMember is set if the scene cuts a follower off from its peers.
	cutsMember bool
	// needsStaleness is set if the scene proves nothing unless a member turns stale.
	needsStaleness bool
	// slowsMember is set if the scene writes large values while a follower is slow. It has no fleet or CPU quotas.
	slowsMember bool
	// loopDevices gives each member its own file system on a block device.
	loopDevices bool
}

// counts holds measurements by the names of their measures.
type counts = map[string]int64

// A measure is one count of a scene.
type measure struct {
	name string
	// title heads the measure's column on the page. Without a title, it has no column.
	title string
	// limit is the highest count that passes, or noLimit.
	limit int64
}

const (
	noLimit = -1
	// never is the count of seconds for something that hadn't happened when the scene ended. It exceeds any limit.
	never = 1 << 30
)

// The names of the measures.
const (
	endedCount         = "ended"
	redialsCount       = "redials"
	recoverySeconds    = "recovery-s"
	getsCount          = "gets"
	failedGetsCount    = "failed-gets"
	putsCount          = "puts"
	failedPutsCount    = "failed-puts"
	staleCount         = "stale"
	exitsCount         = "exits"
	toMoveCount        = "to-move"
	movedSeconds       = "moved-s"
	notMovedCount      = "not-moved"
	unservedCount      = "unserved"
	allPollingSeconds  = "all-polling-s"
	dialsPerReaderMean = "dials-per-reader"
	sentPercent        = "sent-percent"
	caughtUpMillis     = "caught-up-ms"
)

// atBaseline ends the name of a count at the one member that runs the baseline. Such a count has no limit.
const atBaseline = "-at-baseline"

var scenes = []scene{
	{
		name:           "busy",
		description:    "All members lack CPU for 30 s, while writes go to 3,000 watchers",
		play:           runBusy,
		needsStaleness: true,
		measures: []measure{
			{endedCount, "ended watches", 300},
			{redialsCount, "", noLimit},
			{recoverySeconds, "until all are open again, s", 10},
			{getsCount, "", noLimit},
			{failedGetsCount, "failed GETs, of 150", 30},
			{putsCount, "", noLimit},
			{failedPutsCount, "", noLimit},
			{staleCount, "", noLimit},
			{exitsCount, "", 0},
		},
	},
	{
		name:        "cut-busy",
		description: "A follower is cut off for 50 s, and the others have little CPU to spare for its watchers",
		play:        runCutBusy,
		cutsMember:  true,
		measures: []measure{
			{toMoveCount, "", noLimit},
			{movedSeconds, "until its watches have moved, s", 40},
			{notMovedCount, "not moved", 0},
			{endedCount, "ended at the healthy members", 300},
			{redialsCount, "", noLimit},
			{getsCount, "", noLimit},
			{failedGetsCount, "failed GETs there, of about 150", 45},
			{putsCount, "", noLimit},
			{failedPutsCount, "failed writes there, of about 27", 9},
			{staleCount, "", noLimit},
			{exitsCount, "", 0},
		},
	},
	{
		name:        "return",
		description: "400 Go clients connect at once to one member that lacks CPU",
		play:        runReturn,
		soleMember:  true,
		measures: []measure{
			{unservedCount, "without a document after 60 s", 0},
			{allPollingSeconds, "until all poll, s", 45},
			{dialsPerReaderMean, "dials for each reader", 10},
			{exitsCount, "", 0},
		},
	},
	{
		name:        "narrow-link",
		description: "A follower receives 20 Mbit/s, while 16 values of 512 KiB are written",
		play:        runNarrowLink,
		slowsMember: true,
		measures:    largeValueMeasures,
	},
	{
		name:        "narrow-disk",
		description: "A follower's disk writes 2.5 MB/s, while 16 values of 512 KiB are written",
		play:        runNarrowDisk,
		slowsMember: true,
		loopDevices: true,
		measures:    largeValueMeasures,
	},
}

var largeValueMeasures = []measure{
	{sentPercent, "bytes sent, % of those needed", 120},
	{caughtUpMillis, "until the follower serves all, ms", catchUpTimeout.Milliseconds()},
	{failedPutsCount, "failed writes", 0},
	{exitsCount, "", 0},
}

// findScene reports false if no scene has the name.
func findScene(name string) (scene, bool) {
	index := slices.IndexFunc(scenes, func(s scene) bool { return s.name == name })
	if index < 0 {
		return scene{}, false
	}
	return scenes[index], true
}
