//go:build linux

package process

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

var flipSeed = flag.Uint64("flip-seed", 0, "the seed that picks the places of damage in TestDamagedFilesLoseNothing (default random; the test logs it)")

// fullFlips is how many files the release tier corrupts. The other tiers corrupt one file of each kind.
const fullFlips = 150

// TestDamagedFilesLoseNothing flips a bit in a killed member's file, or truncates the file. It sets up the worst
// case: only two members have the last writes, and the other one is down. If the member restarted without
// noticing its loss, it would form a majority with the third member, and the writes would be gone.
func TestDamagedFilesLoseNothing(t *testing.T) {
	tier.Long(t)
	seed := *flipSeed
	for seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("-flip-seed %d", seed)
	c := newCluster(t, 3, "--snapshot-entries", "100")
	c.start()
	c.awaitReady()
	d := &corrupter{
		t: t, cluster: c, load: startLoad(t, c, requestTimeout), random: rand.New(rand.NewPCG(seed, 0)),
		outcomes: map[string]map[string]int{},
	}
	for round := 0; d.wantsRound(round); round++ {
		d.round(round)
	}
	d.load.use(c.nodes)
	d.load.awaitWrites(20)
	d.load.finish(t)
	damaged := 0
	for _, kind := range slices.Sorted(maps.Keys(d.outcomes)) {
		for outcome, count := range d.outcomes[kind] {
			damaged += count
			t.Logf("EVIDENCE damaged files, %-24s %-38s %d", kind+":", outcome, count)
		}
	}
	t.Logf("EVIDENCE damaged files: %d files, seed %d, 0 of %d counted writes lost; %s",
		damaged, seed, d.counted, d.load.recorder.summary())
}

// A corrupter corrupts one file in each round, and records how the member reacts.
type corrupter struct {
	t       *testing.T
	cluster *cluster
	load    *load
	random  *rand.Rand
	// outcomes counts the rounds by kind of file and by the member's reaction.
	outcomes map[string]map[string]int
	// kindsLeft counts the kinds of file that have not been corrupted yet. counted is the number of writes that
	// were checked.
	kindsLeft, counted int
}

// The ways in which a member can react to a corrupt file.
const (
	outcomeUnharmed = "nothing was lost"
	outcomeFaulty   = "faulty until it had it back"
	outcomeEnded    = "refused to start"
)

// kindWeights makes the release tier corrupt some kinds of file more often, because the position of the
// corruption matters most in them. The default weight is 1.
var kindWeights = map[string]int{"log/N/N.mem": 6, "log/N/N.sst": 6, "watermark": 3, "snapshots/N-N.snap": 3}

// setAside is part of the name of a directory that holds a corrupt log which the member no longer uses.
const setAside = ".damaged-"

// wantsRound reports whether another round should follow the completed ones.
func (d *corrupter) wantsRound(done int) bool {
	if tier.Full() {
		return done < fullFlips
	}
	return done == 0 || d.kindsLeft > 0
}

// round corrupts one file of one member, and checks that no write is lost.
func (d *corrupter) round(round int) {
	d.t.Helper()
	c, l := d.cluster, d.load
	order := d.random.Perm(len(c.nodes))
	victim, partner, third := c.nodes[order[0]], c.nodes[order[1]], c.nodes[order[2]]
	if round%2 == 0 { // A clean stop turns what is in Badger's write-ahead log into tables.
		victim.stop()
		victim.start()
		victim.awaitReady()
	}
	l.keyGeneration.Add(1)
	l.use([]*node{victim, partner})
	third.kill()
	counters := startCounters(l)
	l.awaitWrites(120) // enough for a snapshot
	victim.kill()
	partner.kill()
	counters.end()
	killed := l.recorder.now()

	copied := victim.dir + ".copy"
	run(d.t, "cp", "-a", "--sparse=always", victim.dir, copied)
	file, what := d.corruptFile(victim, round)
	logOffset := victim.logSize()
	third.start()
	victim.start()
	outcome := d.awaitOutcome(victim, third, logOffset)
	if outcome == outcomeUnharmed {
		d.expectNoLoss(counters, victim, killed, what)
	} else {
		d.expectNoLeaderOrNoLoss(counters, victim, third, killed, what)
	}
	if outcome == outcomeFaulty && victim.metric(d.t, "conclave_raft_faulty") != 1 {
		d.t.Errorf("%s: the member says in its log that it is faulty, and not in its metrics", what)
	}
	if outcome == outcomeEnded {
		d.expectExitExplained(victim, file, logOffset, what)
		_ = victim.wait() // It has ended, with an error.
		// The corruption was the only change to the disk, so the copy restores the earlier state.
		victim.wipe()
		if err := os.Rename(copied, victim.dir); err != nil {
			d.t.Fatal(err)
		}
		victim.start()
	} else if err := os.RemoveAll(copied); err != nil {
		d.t.Fatal(err)
	}
	partner.start()
	c.awaitReady()
	await(d.t, "node "+victim.name+" is whole again", func() error {
		if victim.metric(d.t, "conclave_raft_faulty") != 0 {
			return errors.New("it is faulty")
		}
		return nil
	})
	d.expectNoLoss(counters, victim, killed, what)
	kind := kindOf(victim, file)
	if d.outcomes[kind] == nil {
		d.outcomes[kind] = map[string]int{}
	}
	d.outcomes[kind][outcome]++
	d.t.Logf("%s: %s", what, outcome)
}

// awaitOutcome waits until the corrupted member exits, logs that it is faulty (has lost entries), or elects a
// leader with the third member.
func (d *corrupter) awaitOutcome(victim, third *node, logOffset int64) (outcome string) {
	d.t.Helper()
	await(d.t, "node "+victim.name+" makes something of its damaged disk", func() error {
		ended := victim.alive() != nil
		_, err := d.cluster.leaderOf([]*node{victim, third})
		switch {
		case ended:
			outcome = outcomeEnded
		case strings.Contains(victim.logSince(logOffset), "faulty"):
			outcome = outcomeFaulty
		case err == nil:
			outcome = outcomeUnharmed
		default:
			return err
		}
		return nil
	})
	return outcome
}

// expectNoLeaderOrNoLoss watches the corrupted member and the third member, which lacks the last writes. If they
// elect a leader, it must have every acknowledged write.
func (d *corrupter) expectNoLeaderOrNoLoss(
	counters *counterLoad, victim, third *node, killed time.Duration, what string,
) {
	d.t.Helper()
	for end := time.Now().Add(manyElections); time.Now().Before(end); time.Sleep(pollInterval) {
		if _, err := d.cluster.leaderOf([]*node{victim, third}); err == nil {
			d.expectNoLoss(counters, third, killed, what)
			return
		}
	}
}

// expectNoLoss fails the test if a write that was acknowledged before the kill is lost.
func (d *corrupter) expectNoLoss(counters *counterLoad, n *node, killed time.Duration, what string) {
	d.t.Helper()
	lost, counted := counters.lost(d.t, n, killed)
	d.counted += counted
	if lost > 0 {
		d.t.Fatalf("%s: %d of %d acknowledged writes are lost", what, lost, counted)
	}
}

// expectExitExplained requires that a member which exited has logged the corruption or the file's name.
func (d *corrupter) expectExitExplained(n *node, file string, logOffset int64, what string) {
	d.t.Helper()
	text := n.logSince(logOffset)
	if !strings.Contains(text, "damaged") && !strings.Contains(text, filepath.Base(file)) {
		d.t.Errorf("%s: the member ended and says neither that something is damaged nor which file it is:\n%s", what, text)
	}
	lines := strings.Split(strings.TrimSpace(text), "\n")
	d.t.Logf("it says: %s", lines[len(lines)-1])
}

// corruptFile corrupts a file of the kind that was chosen least often. It returns the file's path and a
// description of the change.
func (d *corrupter) corruptFile(n *node, round int) (file, what string) {
	d.t.Helper()
	byKind := filesByKind(d.t, n)
	kinds := slices.Sorted(maps.Keys(byKind))
	times := func(kind string) (sum int) {
		for _, count := range d.outcomes[kind] {
			sum += count
		}
		if !tier.Full() {
			return sum
		}
		return sum / max(1, kindWeights[kind])
	}
	slices.SortStableFunc(kinds, func(a, b string) int { return times(a) - times(b) })
	d.kindsLeft = 0
	for _, kind := range kinds[1:] {
		if times(kind) == 0 {
			d.kindsLeft++
		}
	}
	files := byKind[kinds[0]]
	file = files[d.random.IntN(len(files))]
	data, err := os.ReadFile(file)
	if err != nil {
		d.t.Fatal(err)
	}
	used := len(bytes.TrimRight(data, "\x00"))
	at := d.random.IntN(used)
	for data[at] == 0 && d.random.IntN(8) != 0 { // Prefer other bytes, because few zeros carry data.
		at = d.random.IntN(used)
	}
	what = fmt.Sprintf("round %d, node %s, %s of %d bytes", round, n.name, strings.TrimPrefix(file, n.dir+"/"), used)
	if d.random.IntN(3) == 0 {
		what += fmt.Sprintf(", cut at %d", at)
		err = os.Truncate(file, int64(at))
	} else {
		bit := d.random.IntN(8)
		what += fmt.Sprintf(", bit %d of byte %d flipped", bit, at)
		err = flipBit(file, int64(at), data[at]^1<<bit)
	}
	if err != nil {
		d.t.Fatal(err)
	}
	return file, what
}

func flipBit(file string, at int64, to byte) error {
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt([]byte{to}, at)
	return err
}

// filesByKind returns a member's files, grouped by kindOf. It skips files that hold only zeros, and logs that
// were set aside.
func filesByKind(t testing.TB, n *node) map[string][]string {
	t.Helper()
	byKind := map[string][]string{}
	err := filepath.WalkDir(n.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && strings.Contains(entry.Name(), setAside) {
			return fs.SkipDir
		}
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		if len(bytes.TrimRight(data, "\x00")) > 0 {
			byKind[kindOf(n, path)] = append(byKind[kindOf(n, path)], path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return byKind
}

var numbers = regexp.MustCompile(`[0-9]+`)

// kindOf returns a file's path within the data directory, with N for each number.
func kindOf(n *node, path string) string {
	return numbers.ReplaceAllString(strings.TrimPrefix(path, n.dir+"/"), "N")
}

// logSize returns the length of the node's log.
func (n *node) logSize() int64 {
	info, err := os.Stat(n.log)
	if err != nil {
		n.t.Fatal(err)
	}
	return info.Size()
}

// logSince returns the node's log from a byte offset on.
func (n *node) logSince(size int64) string {
	text, err := os.ReadFile(n.log)
	if err != nil {
		n.t.Fatal(err)
	}
	return string(text[size:])
}

func TestKindsOfFilesHaveNoNumbers(t *testing.T) {
	n := &node{dir: "/data/a1"}
	if got := kindOf(n, "/data/a1/snapshots/00012-00400.snap"); got != "snapshots/N-N.snap" {
		t.Error(got)
	}
}
