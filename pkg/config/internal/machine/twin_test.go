package machine_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/machine"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// steps sets the length of the random log.
var steps = tier.Size(20_000, 1_000_000)

// commandGenerator generates random commands of every kind, with and without WriteMeta, and their origins.
type commandGenerator struct {
	*rand.Rand
	boots, sequences [4]uint64
	// level is the store's feature level.
	level uint64
}

func (d *commandGenerator) namespace() string { return fmt.Sprintf("n%d", d.IntN(4)) }

func (d *commandGenerator) key() string { return fmt.Sprintf("k%d/%d", d.IntN(3), d.IntN(6)) }

func (d *commandGenerator) value() []byte {
	return []byte(strings.Repeat("v", d.IntN(2)*d.IntN(200_000)))
}

func (d *commandGenerator) prefix() string { return []string{"", "k", "k0/", "k1/", "k2/3"}[d.IntN(5)] }

func (d *commandGenerator) idempotency() string {
	return []string{"", "", fmt.Sprintf("i%d", d.IntN(20))}[d.IntN(3)]
}

func (d *commandGenerator) precondition() config.Precondition {
	return []config.Precondition{config.IfAbsent(), config.IfExists(), {}, {}, {}, {}, {}, {}}[d.IntN(8)]
}

// command draws what may take effect after a view.
func (d *commandGenerator) command(v *machine.Frozen) statetest.Command {
	namespace, key, is, idempotency := d.namespace(), d.key(), d.precondition(), d.idempotency()
	if d.level >= feature.RetentionLevel && d.IntN(8) == 0 {
		return d.retentionCommand(v, namespace)
	}
	switch n := d.IntN(2400); {
	case n < 100:
		to := v.Revision + 2 - min(v.Revision+2, d.Uint64N(30))
		from := d.Uint64N(2) * max(to, v.Revision-min(v.Revision, d.Uint64N(10)))
		return &config.Rollback{
			Namespace:   namespace,
			Prefix:      d.prefix(),
			To:          to,
			From:        from,
			Reason:      "drawn",
			Idempotency: idempotency,
		}
	case n < 200:
		return &config.AttachSchema{
			Namespace:   namespace,
			Prefix:      d.prefix(),
			Document:    fmt.Appendf(nil, `{"title": "%d"}`, d.IntN(100)),
			If:          is,
			Idempotency: idempotency,
		}
	case n < 400:
		return &config.DetachSchema{Namespace: namespace, Prefix: d.prefix(), If: is, Idempotency: idempotency}
	case n < 500:
		quota := config.NamespaceSettings{QuotaBytes: int64(d.IntN(2) * (1024 + d.IntN(500_000)))}
		return &config.PutNamespaceSettings{Namespace: namespace, NamespaceSettings: quota, If: is}
	case n < 505:
		return &config.PutSettings{Settings: config.Settings{
			QuotaBytes: 1 << 20, HistoryAgeMillis: 1 + d.Uint64N(5000), HistoryRevisions: 1 + d.Uint64N(100),
			HistoryBytes:            1<<20 + d.Int64N(1<<20),
			IdempotencyWindowMillis: statetest.IdempotencyWindow + d.Uint64N(statetest.IdempotencyWindow),
		}}
	case n == 505:
		return &config.Recover{TimeMicros: 1}
	case n < 1000:
		return d.txn(namespace, idempotency)
	case n < 1500:
		return &config.Delete{Namespace: namespace, Key: key, If: is, Idempotency: idempotency}
	default:
		return &config.Put{Namespace: namespace, Key: key, Value: d.value(), If: is, Idempotency: idempotency}
	}
}

// retentionCommand draws a command that reads or changes the archive, or the versions that releases share.
func (d *commandGenerator) retentionCommand(v *machine.Frozen, namespace string) statetest.Command {
	release := fmt.Sprint("r", d.IntN(4))
	switch n := d.IntN(100); {
	case n < 3:
		return &config.Purge{Namespace: namespace}
	case n < 15:
		settings := v.Settings
		settings.HistoryVersions = []int64{config.NoHistoryVersions, 1, 2, 3, 3, config.MaxHistoryVersions}[d.IntN(6)]
		return &config.PutSettings{Settings: settings}
	case n < 45:
		revision := d.Uint64N(2) * (v.Revision - min(v.Revision, d.Uint64N(5)))
		return &config.MakeRelease{Namespace: namespace, Name: release, Prefix: d.prefix(), Revision: revision}
	case n < 70:
		return &config.DeleteRelease{Namespace: namespace, Name: release}
	default:
		return &config.Revert{Namespace: namespace, Revision: max(1, v.Revision-min(v.Revision, d.Uint64N(80)))}
	}
}

func (d *commandGenerator) txn(namespace, idempotency string) *config.Txn {
	txn := &config.Txn{
		Namespace:   namespace,
		Idempotency: idempotency,
		Else:        []config.Operation{delOp(d.key())}[:d.IntN(2)],
	}
	for range d.IntN(3) {
		is := []config.Precondition{config.IfAbsent(), config.IfExists(), config.IfVersion(d.Uint64N(3))}[d.IntN(3)]
		txn.If = append(txn.If, config.Condition{Key: d.key(), Is: is})
	}
	for _, n := range d.Perm(18)[:1+d.IntN(6)] {
		key := fmt.Sprintf("k%d/%d", n/6, n%6)
		txn.Then = append(txn.Then, []config.Operation{putOp(key, string(d.value())), delOp(key), getOp(key)}[d.IntN(3)])
	}
	return txn
}

// origin draws who proposed the next command: mostly a new proposal, sometimes
// one that the log had, is late or has no name.
func (d *commandGenerator) origin() config.Origin {
	member := d.IntN(5)
	if member == 4 {
		return config.Origin{}
	}
	d.sequences[member] += uint64(d.IntN(3))
	if d.IntN(500) == 0 {
		d.boots[member]++
		d.sequences[member] = 0
	}
	sequence := d.sequences[member] + 1
	return config.Origin{
		Member: uint64(member) + 1, Boot: 1 + d.boots[member] - min(d.boots[member], uint64(d.IntN(40)/39)),
		Sequence: sequence, Answered: sequence - min(sequence, 1+d.Uint64N(30)),
	}
}

// This test applies a random log to two members, and occasionally restores one from the other.
func TestARestoredMemberGoesOnLikeTheOthers(t *testing.T) {
	tier.Long(t)
	runTwins(t, 1)
	runTwins(t, feature.RetentionLevel)
	if seen := runTwins(t, feature.AccessLevel); seen[config.OutcomeAccessRace] < steps/3000 {
		t.Errorf("outcomes %v: the test should see some access races", seen)
	}
}

// permitted gives a command an author, and sometimes replaces it by an access change.
func (d *commandGenerator) permitted(t *testing.T, command []byte, v *machine.Frozen) []byte {
	if d.IntN(15) == 0 {
		changes := []*config.SetAccess{
			grant("", "user:a"), grant(d.namespace(), "user:b"), {Namespace: d.namespace(), If: d.precondition()},
		}
		command = encode(t, changes[d.IntN(3)])
	}
	return statetest.Permitted(command, strings.Repeat("a", d.IntN(2)*d.IntN(200)), v.Access)
}

func runTwins(t *testing.T, level uint64) map[config.Outcome]int {
	d := &commandGenerator{Rand: rand.New(rand.NewPCG(1, 2)), level: level}
	one, other := statetest.NewMachineLog(t), statetest.NewMachineLog(t)
	machine.SetLevelForTest(one.Machine, level)
	machine.SetLevelForTest(other.Machine, level)
	seen := map[config.Outcome]int{}
	for index := range uint64(steps / 3) {
		var command []byte
		if d.IntN(50) != 0 {
			command = encode(t, d.command(one.View))
			if d.IntN(3) != 0 {
				command = validated(command, one.View, d.IntN(20) == 0)
			}
			if level >= feature.AccessLevel {
				command = d.permitted(t, command, one.View)
			}
		}
		stamp := config.Stamp{TimeMillis: d.Uint64N(1000), ElapsedMillis: d.Uint64N(2000)}
		if d.IntN(300) == 0 {
			stamp.ElapsedMillis = statetest.IdempotencyWindow
		}
		from := d.origin()
		result := one.Machine.Apply(index+1, stamp, from, slices.Clone(command))
		if twin := other.Machine.Apply(index+1, stamp, from, command); !reflect.DeepEqual(result, twin) {
			t.Fatalf("Apply(%d) on the restored member = %+v, want %+v as on the other", index+1, twin, result)
		}
		seen[result.Outcome]++
		for _, s := range []*statetest.MachineLog{one, other} {
			if d.IntN(3) == 0 {
				s.Publish()
			}
		}
		if d.IntN(200) == 0 {
			other = compareTwins(t, one, other, d.IntN(2) == 0)
		}
	}
	for _, outcome := range []config.Outcome{
		config.OutcomeApplied, config.OutcomeConflict, config.OutcomeNotFound,
		config.OutcomeQuota, config.OutcomeForgotten, config.OutcomePruned,
		config.OutcomeFutureRevision, config.OutcomeNamespaceQuota, config.OutcomeIdempotencyReused, config.OutcomeSchemaRace,
	} {
		if seen[outcome] < steps/3000 {
			t.Errorf("outcomes %v: the test should see some of each", seen)
		}
	}
	return seen
}

// compareTwins compares two states, and then restores the second state, or a new state, from the first. Restore
// recomputes all counters, which must match the first state's.
func compareTwins(t *testing.T, one, other *statetest.MachineLog, anew bool) *statetest.MachineLog {
	t.Helper()
	saved := one.Snapshot()
	index := one.View.Index
	if got := other.Snapshot(); !bytes.Equal(got, saved) {
		diff := cmp.Diff(statetest.Payloads(saved), statetest.Payloads(got))
		t.Fatalf("index %d: frames of the restored member's snapshot (-want +got):\n%s", index, diff)
	}
	if got, want := other.View.Hash, one.View.Hash; got != want {
		t.Fatalf("index %d: hash of the restored member = %x, want %x", index, got, want)
	}
	for n := range 4 {
		name := fmt.Sprintf("n%d", n)
		if got, want := describeNamespace(other.View, name), describeNamespace(one.View, name); got != want {
			t.Fatalf("index %d: namespace of the restored member = %+v, want %+v", index, got, want)
		}
	}
	if anew {
		other = statetest.NewMachineLog(t)
	}
	other.Restore(saved)
	if diff := cmp.Diff(other.Machine.Counters(), one.Machine.Counters()); diff != "" {
		t.Fatalf("index %d: counters (-recounted by Restore +maintained by Apply):\n%s", index, diff)
	}
	return other
}

// describeNamespace returns the usage and the settings that a view has for a namespace.
func describeNamespace(v *machine.Frozen, name string) config.Namespace {
	ns, ok := v.Namespaces.Get(name)
	if !ok {
		return config.Namespace{Name: name}
	}
	return config.Namespace{
		Name: name, Keys: ns.Entries.Len(), Bytes: ns.Bytes, Schemas: len(ns.Schemas),
		Settings: ns.Settings, SettingsRevision: ns.SettingsRevision, ReleaseBytes: ns.ReleaseBytes,
	}
}

// validated wraps a command in the WriteMeta of a validation against v, or marks it as never validated.
func validated(command []byte, v *machine.Frozen, never bool) []byte {
	fields, err := logcmd.Decode(command, nil, config.FeatureLevel, config.FeatureLevel)
	if err != nil {
		panic(err)
	}
	var namespace string
	var g logcmd.WriteMeta
	switch f := fields.(type) {
	case *logcmd.Put:
		namespace = f.Namespace
	case *logcmd.Delete:
		namespace = f.Namespace
	case *logcmd.Txn:
		namespace = f.Namespace
	case *logcmd.Rollback:
		namespace = f.Namespace
	case *logcmd.AttachSchema:
		g.Namespace, g.Validated = f.Namespace, v.Revision
	case *logcmd.DetachSchema:
		namespace = f.Namespace
	case *logcmd.WithMeta:
		g.Idempotency, command, namespace = f.Idempotency, f.Command, f.Namespace
		copy(g.Fingerprint[:], f.Fingerprint)
		if logcmd.Kind(command[0]) == logcmd.KindAttachSchema {
			g.Namespace, g.Validated, namespace = namespace, v.Revision, ""
		}
	default:
		return command
	}
	if namespace != "" {
		content, _ := v.Namespaces.Get(namespace)
		g.Namespace, g.Validated = namespace, mvcc.SchemaRevisionOf(content)
	}
	if never {
		g.Validated = logcmd.NeverValidated
	}
	command, err = g.Wrap(command)
	if err != nil {
		panic(err)
	}
	return command
}
