package config_test

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// grant returns an enforced document that gives the subject who every permission.
func grant(namespace, who string) *config.SetAccess {
	return &config.SetAccess{Namespace: namespace, Document: &access.Document{
		Mode: access.Enforced, Rules: []access.Rule{{Who: []string{who}, May: access.Rights(), Keys: []string{""}}},
	}}
}

// fullDocument sets every field.
func fullDocument() *access.Document {
	at := time.Unix(1_700_000_000, 5).UTC()
	return &access.Document{
		Mode: access.Enforced, MinimumMode: access.Report, AuditReads: true,
		Rules:       []access.Rule{{Who: []string{"group:g"}, May: []access.Right{access.Read}, Keys: []string{"a/"}}},
		Groups:      map[string][]string{"g": {"token:t"}},
		Tokens:      []access.Token{{Name: "t", SHA256: strings.Repeat("0", 64), Issued: at, Expires: at.Add(time.Second)}},
		Revocations: []access.Revocation{{Who: "user:u", IssuedBefore: at, PodUID: "p"}},
	}
}

// densestDocument returns a document with the most memory for its size.
func densestDocument() *access.Document {
	rule := access.Rule{Who: []string{"user:a"}, May: []access.Right{access.Read}, Keys: make([]string, access.MaxNames)}
	return &access.Document{Rules: slices.Repeat([]access.Rule{rule}, access.MaxRules)}
}

func accessLog(t testing.TB) *log {
	l := newLog(t)
	l.apply(&config.FirstLevel{Level: config.AccessLevel})
	return l
}

func accessStore(t testing.TB, o config.StoreOptions) (*config.Store, *fakeReplicator) {
	store, fake := newStore(t, o)
	fake.apply(&config.FirstLevel{Level: config.AccessLevel})
	return store, fake
}

// authored is a command with an author, exempt from access races.
type authored struct {
	author  string
	command interface{ Encode() ([]byte, error) }
}

func (a authored) Encode() ([]byte, error) {
	command, err := a.command.Encode()
	return config.Permitted(command, a.author, nil), err
}

// withAccess returns a state with documents, and authors in every position.
func withAccess(t testing.TB) *log {
	l := accessLog(t)
	l.apply(put("old", "0"), authored{"admin", &config.SetAccess{Document: fullDocument()}}, grant("planned", "user:a"),
		authored{"user:a", put("k", "1")}, authored{"user:b", del("k")}, authored{"user:c", put("k", "2")})
	return l
}

func TestTheStoredLayoutCoversEveryField(t *testing.T) {
	d := fullDocument()
	for _, part := range []any{*d, d.Rules[0], d.Tokens[0], d.Revocations[0]} {
		for field, value := range reflect.ValueOf(part).Fields() {
			if value.IsZero() && field.Name != "Sensitive" { // The store's document has none; see sensitive_test.go.
				t.Errorf("%T.%s is not stored; a new field needs a new feature level", part, field.Name)
			}
		}
	}
	d.Groups["empty"] = []string{}
	d.Revocations = append(d.Revocations, access.Revocation{PodUID: "no time"})
	l := accessLog(t)
	l.apply(&config.SetAccess{Document: d})
	if got, revision := l.state.View().AccessDocument(""); got == d || !reflect.DeepEqual(got, d) || revision != 1 {
		t.Errorf("revision %d holds %+v, want a copy of %+v", revision, got, d)
	}
}

func TestApplyDoesNotValidateAccessDocument(t *testing.T) {
	l := accessLog(t)
	command := bytes.Replace(encode(t, grant("pay", "user:a")), []byte("user:a"), []byte("oidc:a"), 1)
	l.state.Apply(2, config.Stamp{}, config.Origin{}, command)
	restored := config.NewState()
	restoreInto(t, restored, l.state)
	if d, _ := restored.View().AccessDocument("pay"); d == nil || d.Check("pay") == nil {
		t.Errorf("got %+v, want the document that today's Check refuses", d)
	}
}

func TestSetAccessAndItsDryRunAgree(t *testing.T) {
	store, _ := accessStore(t, config.StoreOptions{})
	late := fullDocument()
	late.Tokens[0].Expires = time.Date(9999, 12, 31, 23, 0, 0, 0, time.FixedZone("", -7200))
	for i, c := range []struct {
		change config.SetAccess
		want   error
	}{
		{config.SetAccess{Namespace: "pay"}, config.ErrNotFound},
		{config.SetAccess{}, config.ErrInvalid},
		{config.SetAccess{Document: late}, config.ErrInvalid},
		{*grant("pay", "nobody"), config.ErrInvalid},
		{*grant("a/b", "user:a"), config.ErrInvalid},
		{config.SetAccess{Namespace: "pay", Document: &access.Document{}, If: config.IfAbsent()}, nil},
		{config.SetAccess{Namespace: "pay", If: config.IfRevision(2)}, config.ErrConflict},
		{config.SetAccess{Namespace: "pay", If: config.IfRevision(1)}, nil},
	} {
		before, changed := store.Current(), store.AccessChanged()
		if _, err := store.TrySetAccess(t.Context(), c.change); !errors.Is(err, c.want) || store.Current() != before {
			t.Errorf("dry run %d: %v, want %v and no change", i, err, c.want)
		}
		if _, err := store.SetAccess(t.Context(), c.change); !errors.Is(err, c.want) || signalled(changed) != (err == nil) {
			t.Errorf("change %d: %v, want %v; signalled: %t", i, err, c.want, signalled(changed))
		}
	}
	if v := store.Current(); v.Revision != 2 || v.AccessRevision != 2 ||
		v.AccessBytes != 0 || v.Access().Document("pay") != nil {
		t.Errorf("after the removal: %+v", v)
	}
}

func signalled(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestDocumentsAndAuthorsOutliveHistory(t *testing.T) {
	l := withAccess(t)
	l.apply(&config.Recover{TimeMicros: 1})
	store, fake := newStore(t, config.StoreOptions{})
	changed := store.AccessChanged()
	restoreInto(t, fake.state, l.state)
	v := store.Current()
	if !signalled(changed) || v.HistoryBytes != 0 || v.Get("pay", "k").Author != "user:c" || v.AuthorBytes != 192+6 {
		t.Errorf("signalled: %t; %+v, %+v", signalled(changed), v, v.Get("pay", "k"))
	}
	fake.state.Discard()
	for _, v := range []*config.View{v, store.Current()} {
		if p := v.Access(); !reflect.DeepEqual(p.Document(""), fullDocument()) ||
			p.Document("planned") == nil || v.AccessRevision != 3 {
			t.Errorf("the policy is %+v at revision %d", p, v.AccessRevision)
		}
	}
}

func TestAccessChangesWorkWhenEverythingIsFull(t *testing.T) {
	for fits, d := range map[int]*access.Document{config.MaxAccessDocuments: {}, 5: densestDocument()} {
		store, fake := accessStore(t, config.StoreOptions{Memory: config.MemoryOptions{MaxStateBytes: 1}})
		fake.apply(put("a", strings.Repeat("v", 1<<20)), &config.PutSettings{Settings: config.Settings{QuotaBytes: 1 << 20}})
		fake.full = true
		for i := range fits {
			fake.index++
			fake.state.Apply(fake.index, config.Stamp{}, config.Origin{},
				encode(t, &config.SetAccess{Namespace: fmt.Sprint("n", i), Document: d}))
		}
		if _, err := store.SetAccess(t.Context(), config.SetAccess{Namespace: "more", Document: d}); !errors.Is(err,
			config.ErrAccessFull) {
			t.Errorf("document %d: %v", fits+1, err)
		}
		stricter := *d
		stricter.Mode = access.Enforced
		for _, change := range []config.SetAccess{
			{Document: densestDocument()}, {Namespace: "n0", Document: &stricter},
			{Namespace: fmt.Sprint("n", fits-1)}, {Namespace: "more", Document: d},
		} {
			if _, err := store.SetAccess(t.Context(), change); err != nil {
				t.Errorf("with %d documents: %v", fits, err)
			}
		}
		other := &log{t: t, state: config.NewState(), index: fake.index + config.ScrubInterval}
		fake.runScrubSlices(1) // The scrub may now be within the documents.
		restoreInto(t, other.state, fake.state)
		fake.runScrubSlices(4)
		if other.runScrubSlices(4); other.state.View().Hash != fake.state.View().Hash {
			t.Errorf("with %d documents, a restored member has another hash", fits)
		}
	}
}

func TestRestoreRejectsCorruptLevel3Snapshot(t *testing.T) {
	data := snapshot(t, withAccess(t).state)
	all := payloads(data)
	if kinds := kindsOf(all); kinds != "HGXAAXUUUUNEERPRRRPRDRPZ" {
		t.Fatalf("the frames are %s", kinds)
	}
	checkRejectsCorruption(t, data)
}

func checkRejectsCorruption(t *testing.T, data []byte) {
	all := payloads(data)
	refuseRearranged(t, all)
	for i := range data {
		damaged := bytes.Clone(data)
		damaged[i] ^= 1
		for _, bad := range [][]byte{damaged, data[:i]} {
			if err := config.NewState().Restore(bytes.NewReader(bad)); !errors.Is(err, config.ErrBadSnapshot) {
				t.Errorf("byte %d: %v", i, err)
			}
		}
	}
	for _, payload := range all { // These changes pass the checksums.
		for i := range payload {
			for _, bit := range []byte{0x01, 0x80} {
				payload[i] ^= bit
				checkRestore(t, frame(all))
				payload[i] ^= bit
			}
		}
	}
}

func TestTheScrubCoversDocumentsAndAuthors(t *testing.T) {
	hashes := map[config.Hash]bool{}
	for i, damage := range []func(*config.State){func(*config.State) {}, config.DamageAccess, config.DamageAuthor} {
		l := withAccess(t)
		damage(l.state)
		l.runScrubSlices(1)
		if hashes[l.state.View().Hash] = true; len(hashes) != i+1 {
			t.Errorf("damage %d leaves the hash alone", i)
		}
	}
}

func FuzzApplyAtLevel3(f *testing.F) {
	f.Add(encode(f, &config.SetAccess{Document: fullDocument()}))
	f.Add(encode(f, &config.SetAccess{Namespace: "planned"}))
	f.Add(encode(f, authored{"user:d", keyed("i", "k", "3")}))
	f.Fuzz(func(t *testing.T, command []byte) {
		one, other := withAccess(t), withAccess(t)
		for _, l := range []*log{one, other} {
			if l.state.Apply(l.index+1, config.Stamp{}, config.Origin{}, command).Outcome == config.OutcomeUnknownCommand {
				return
			}
		}
		compareTwins(t, one.state, other.state, true)
	})
}
