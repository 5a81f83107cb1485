package rollout_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The tests in this file age a store. They apply years of deploys to the state machine, with the releases that the
// node would generate and delete. Each service has a shared file and one for each environment, 25 KB in all.

const (
	dayMillis       = 24 * 60 * 60 * 1000
	baseFileBytes   = 23_500
	layerFileBytes  = 500
	servicesPerTeam = 25
	// previewDays is the lifetime of a preview environment.
	previewDays = 5
	// pruneDays is how often somebody deletes the releases of deleted channels, as conclave release prune does.
	pruneDays = 30
)

var environments = []string{"dev", "staging", "prod"}

// paces says for each environment how many deploys pass until it takes one. Services use the rows in turn.
var paces = [][]int{{1, 1, 1}, {1, 2, 5}, {1, 3, 7}}

// agingPlan describes a store's life.
type agingPlan struct {
	level                         uint64
	services, days, deploysPerDay int
	// sizeBytes is both the quota and the history limit.
	sizeBytes int64
	// restoreDays is how often the twin is replaced by a snapshot.
	restoreDays int
}

func TestStoreLivesThreeYears(t *testing.T) {
	tier.Long(t)
	plan := agingPlan{
		level: feature.RetentionLevel, services: 200, days: 3 * 365, deploysPerDay: 20, sizeBytes: 64 << 20, restoreDays: 90,
	}
	for seed := range tier.Size[uint64](1, 10) {
		s := ageStore(t, plan, seed)
		s.expectHealthy()
		s.expectHeapFollowsAccount()
	}
}

func TestStoreLivesTwoMonths(t *testing.T) {
	plan := agingPlan{
		level: feature.RetentionLevel, services: 10, days: 60, deploysPerDay: 4, sizeBytes: 64 << 20 / 20, restoreDays: 20,
	}
	ageStore(t, plan, 0).expectHealthy()

	// The same life must be too hard for the level before, or it would prove nothing.
	plan.level--
	old := ageStore(t, plan, 0)
	if lost := old.undoLastWrites(); old.refused == 0 || len(lost) == 0 {
		t.Errorf("level %d refused %d rollouts and lost %d writes, want some of each", plan.level, old.refused, len(lost))
	}
}

// agingStore is a state machine with a twin, and a record of what was written.
type agingStore struct {
	t           *testing.T
	plan        agingPlan
	random      *rand.Rand
	state, twin *config.State
	index       uint64
	// elapsedMillis is the time that passes before the next log entry.
	elapsedMillis uint64
	// deploys counts the deploys of each service.
	deploys []int
	// lastWrites holds the last write of each live key.
	lastWrites        map[storeKey]lastWrite
	rollouts, refused int
	peakBytes         int64
}

type storeKey struct{ namespace, key string }

// lastWrite holds a write's revision, its value and the value before, which is nil if the write created the key.
type lastWrite struct {
	revision      uint64
	before, after []byte
}

// preview is a short-lived environment of a service.
type preview struct{ number, service int }

func ageStore(t *testing.T, plan agingPlan, seed uint64) *agingStore {
	s := &agingStore{
		t: t, plan: plan, random: rand.New(rand.NewPCG(seed, 9)), state: config.NewState(), twin: config.NewState(),
		deploys: make([]int, plan.services), lastWrites: map[storeKey]lastWrite{},
	}
	s.mustApply(&config.FirstLevel{Level: plan.level})
	s.mustApply(&config.PutSettings{Settings: config.Settings{QuotaBytes: plan.sizeBytes, HistoryBytes: plan.sizeBytes}})
	for service := range plan.services {
		s.createService(service)
	}
	// A few services get most deploys, and most get one every few months.
	busy := rand.NewZipf(s.random, 1.2, 3, uint64(plan.services-1))
	var previews []preview
	for day := 1; day <= plan.days; day++ {
		s.elapsedMillis = dayMillis
		for range plan.deploysPerDay {
			s.deploy(int(busy.Uint64()))
		}
		previews = append(previews, preview{number: day, service: int(busy.Uint64())})
		s.openPreview(previews[len(previews)-1])
		if len(previews) > previewDays {
			s.closePreview(previews[0])
			previews = previews[1:]
		}
		if day%pruneDays == 0 {
			s.pruneReleases()
		}
		if day%plan.restoreDays == 0 {
			s.restoreTwin()
		}
	}
	return s
}

func teamOf(service int) string   { return fmt.Sprint("team-", service/servicesPerTeam) }
func folderOf(service int) string { return fmt.Sprintf("service-%d/", service) }

func channelOf(service int, environment string) string {
	return fmt.Sprintf("service-%d-%s", service, environment)
}

func (s *agingStore) createService(service int) {
	s.write(teamOf(service), folderOf(service)+"base/app", baseFileBytes)
	for _, environment := range environments {
		s.addEnvironment(service, environment)
	}
	s.deploy(service)
}

// addEnvironment gives a service a layer and a channel, and rolls them out.
func (s *agingStore) addEnvironment(service int, environment string) {
	folder := folderOf(service)
	s.write(teamOf(service), folder+environment+"/app", layerFileBytes)
	policy := config.DefaultChannelPolicy(folder)
	policy.Layers = []string{folder + "base/", folder + environment + "/"}
	result := s.apply(&config.SetChannel{
		Namespace: teamOf(service), Name: channelOf(service, environment), Channel: &config.Channel{Policy: policy},
	})
	s.expectSuccessOrQuota(result)
	s.rollOut(service, environment)
}

// deploy changes a service's shared file and sometimes a layer, and rolls out the environments that are due.
func (s *agingStore) deploy(service int) {
	s.write(teamOf(service), folderOf(service)+"base/app", baseFileBytes)
	if s.random.IntN(10) == 0 {
		s.write(teamOf(service), folderOf(service)+environments[s.random.IntN(len(environments))]+"/app", layerFileBytes)
	}
	s.deploys[service]++
	for i, pace := range paces[service%len(paces)] {
		if s.deploys[service]%pace == 0 {
			s.rollOut(service, environments[i])
		}
	}
}

// openPreview adds a layer to the service, and a copy of the service's file in a namespace of its own.
func (s *agingStore) openPreview(p preview) {
	name := fmt.Sprint("pr-", p.number)
	s.addEnvironment(p.service, name)
	s.write(name, "app", baseFileBytes)
}

func (s *agingStore) closePreview(p preview) {
	name := fmt.Sprint("pr-", p.number)
	team := teamOf(p.service)
	if c := s.state.View().Channel(team, channelOf(p.service, name)); c != nil {
		s.mustApply(&config.SetChannel{Namespace: team, Name: c.Name, IfRevision: c.Revision})
	}
	for _, k := range []storeKey{{team, folderOf(p.service) + name + "/app"}, {name, "app"}} {
		if _, exists := s.lastWrites[k]; exists {
			s.mustApply(&config.Delete{Namespace: k.namespace, Key: k.key})
			delete(s.lastWrites, k)
		}
	}
}

func (s *agingStore) pruneReleases() {
	view := s.state.View()
	for namespace := range view.Namespaces() {
		for _, r := range view.Releases(namespace.Name) {
			if view.Channel(namespace.Name, releasename.ChannelOf(r.Name, r.Revision)) == nil {
				s.mustApply(&config.DeleteRelease{Namespace: namespace.Name, Name: r.Name})
			}
		}
	}
}

func (s *agingStore) write(namespace, key string, size int) {
	mark := fmt.Sprint("written at index ", s.index)
	value := []byte(mark + strings.Repeat(".", size-len(mark)))
	result := s.apply(&config.Put{Namespace: namespace, Key: key, Value: value})
	if s.expectSuccessOrQuota(result) {
		k := storeKey{namespace, key}
		s.lastWrites[k] = lastWrite{revision: result.Revision, before: s.lastWrites[k].after, after: value}
	}
}

// rollOut does what the node does for a start without steps.
func (s *agingStore) rollOut(service int, environment string) {
	team := teamOf(service)
	view := s.state.View()
	c := view.Channel(team, channelOf(service, environment))
	if c == nil {
		return // The quota has refused the channel, and that was counted.
	}
	s.rollouts++
	keep := rollout.RetentionOf(view, team)
	for _, old := range rollout.Surplus(c, c.Policy.Prefix, view.Releases(team), view.Channels(team), keep) {
		s.mustApply(&config.DeleteRelease{Namespace: team, Name: old.Name})
	}
	name := releasename.Plain(c.Name, view.Revision)
	made := s.apply(&config.MakeRelease{
		Namespace: team, Name: name, Prefix: c.Policy.Prefix, Layers: config.JoinLayers(c.Policy.Layers),
		Revision: view.Revision,
	})
	if !s.expectSuccessOrQuota(made) {
		return
	}
	next := rollout.Start(c, config.ReleaseRef{Name: name, CreateRevision: made.Revision}, true)
	s.mustApply(&config.SetChannel{Namespace: team, Name: c.Name, IfRevision: c.Revision, Channel: next})
}

// expectSuccessOrQuota reports whether a command was applied, and counts it if the quota refused it.
func (s *agingStore) expectSuccessOrQuota(result config.Result) (applied bool) {
	s.t.Helper()
	if result.Outcome == config.OutcomeQuota {
		s.refused++
		return false
	}
	if err := result.Err(); err != nil {
		s.t.Fatalf("index %d: %v", s.index, err)
	}
	return true
}

type command interface{ Encode() ([]byte, error) }

func (s *agingStore) mustApply(c command) {
	s.t.Helper()
	if err := s.apply(c).Err(); err != nil {
		s.t.Fatalf("index %d: %T: %v", s.index, c, err)
	}
}

// apply applies a command to the state and its twin, and checks their hashes and the limits.
func (s *agingStore) apply(c command) config.Result {
	s.t.Helper()
	encoded, err := c.Encode()
	if err != nil {
		s.t.Fatal(err)
	}
	s.index++
	stamp := config.Stamp{ElapsedMillis: s.elapsedMillis}
	s.elapsedMillis = 0
	result := s.state.Apply(s.index, stamp, config.Origin{}, encoded)
	s.twin.Apply(s.index, stamp, config.Origin{}, encoded)
	s.state.Publish()
	s.twin.Publish()
	view := s.state.View()
	if got := s.twin.View().Hash; got != view.Hash {
		s.t.Fatalf("index %d: the twin's hash = %x, want %x", s.index, got, view.Hash)
	}
	if view.LiveBytes > s.plan.sizeBytes || view.HistoryBytes > s.plan.sizeBytes {
		s.t.Fatalf("index %d: %d live bytes and %d of history, want at most %d of each", s.index, view.LiveBytes,
			view.HistoryBytes, s.plan.sizeBytes)
	}
	s.peakBytes = max(s.peakBytes, view.LiveBytes)
	return result
}

// restoreTwin restarts the twin from its own snapshot, so that a mistake of any restore would stay in it.
func (s *agingStore) restoreTwin() {
	from, to := io.Pipe()
	snapshot := s.twin.Snapshot()
	go func() {
		_, err := snapshot.WriteTo(to)
		to.CloseWithError(err)
	}()
	s.twin = config.NewState()
	err := s.twin.Restore(from)
	from.CloseWithError(err)
	if err != nil {
		s.t.Fatal(err)
	}
}

// undoLastWrites reverts each key's last write, and returns the keys that didn't get their earlier value back.
func (s *agingStore) undoLastWrites() (lost []string) {
	var keys []storeKey
	for k := range s.lastWrites {
		keys = append(keys, k)
	}
	// The reverts push out history too. The newest write goes first, so that the oldest is tested hardest.
	slices.SortFunc(keys, func(a, b storeKey) int { return int(s.lastWrites[b].revision) - int(s.lastWrites[a].revision) })
	for _, k := range keys {
		write := s.lastWrites[k]
		err := s.apply(&config.Revert{Namespace: k.namespace, Revision: write.revision}).Err()
		var got []byte
		if entry := s.state.View().Get(k.namespace, k.key); entry != nil {
			got = entry.Value
		}
		if err != nil || !bytes.Equal(got, write.before) {
			lost = append(lost, k.namespace+"/"+k.key)
		}
	}
	return lost
}

func (s *agingStore) expectHealthy() {
	s.t.Helper()
	view := s.state.View()
	archived := 0
	for k, write := range s.lastWrites {
		if write.revision <= view.Floor(k.namespace) {
			archived++
		}
	}
	s.t.Logf("%d revisions, %d rollouts; live bytes peaked at %d KiB; history has %d KiB, and its archive %d KiB; "+
		"only the archive has the last write of %d of %d keys", view.Revision, s.rollouts, s.peakBytes>>10,
		view.HistoryBytes>>10, view.ArchiveBytes>>10, archived, len(s.lastWrites))
	if s.refused > 0 {
		s.t.Errorf("the quota refused %d rollouts or writes, want none", s.refused)
	}
	if archived == 0 {
		s.t.Error("the journal still has every key's last write, want a life that prunes some")
	}
	if lost := s.undoLastWrites(); len(lost) > 0 {
		s.t.Errorf("the last write of %d keys can't be undone, such as %s; want none", len(lost), lost[0])
	}
}

// expectHeapFollowsAccount compares the state's memory with StateBytes, which is all that the limits count. It
// measures the heap with the state and without it, so the store is unusable afterwards.
func (s *agingStore) expectHeapFollowsAccount() {
	s.t.Helper()
	liveHeap := func() float64 {
		runtime.GC()
		runtime.GC() // The second collection empties the pools.
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	s.twin = nil
	account := float64(s.state.View().StateBytes())
	withState := liveHeap()
	s.state = nil
	heap := withState - liveHeap()
	s.t.Logf("the state takes %.1f MiB of heap, and accounts for %.1f MiB", heap/(1<<20), account/(1<<20))
	// History keeps these similar values as deltas, so only the live keys and the releases take their full size.
	if heap > 1.2*account || heap < account/10 {
		s.t.Errorf("the state takes %.0f bytes of heap, want 0.1 to 1.2 times its account of %.0f", heap, account)
	}
	runtime.KeepAlive(s)
}
