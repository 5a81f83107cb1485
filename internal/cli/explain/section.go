package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// section describes one content, which a reader has, or which some pods have through one use of an export.
type section struct {
	Reader    string   `json:"reader,omitempty"`
	Pods      []string `json:"pods,omitempty"`
	Container string   `json:"container,omitempty"`
	Export    string   `json:"export,omitempty"`
	MountPath string   `json:"mountPath,omitempty"`
	Namespace string   `json:"namespace"`
	Channel   string   `json:"channel,omitempty"`
	// Release has this content. Role is stable, candidate, previous, withdrawn, undone or empty.
	Release string `json:"release,omitempty"`
	Role    string `json:"role,omitempty"`
	// Unknown says why the content is unknown or, if there are Fields, why their origin is.
	Unknown string   `json:"unknown,omitempty"`
	Fields  []*field `json:"fields,omitempty"`
	// Pending has the fields whose stored value hasn't arrived.
	Pending []*field `json:"pending,omitempty"`
	// Overridden lists the variables or files that the container takes from elsewhere instead.
	Overridden []string `json:"overridden,omitempty"`
	// Uncertain maps each variable or file that may be overridden to the reason why that is unknown.
	Uncertain map[string]string `json:"uncertain,omitempty"`
	Notes     []string          `json:"notes,omitempty"`

	use     *use
	content content
	source  *source
	// since is a time before which the pods got no value from the export, or zero.
	since time.Time
	// missesChanges is set if the pods get a change only when something else restarts them.
	missesChanges bool
	// wanted is the argument FIELD, or "".
	wanted string
	// version is nil if the origin is unknown. values has all fields of the content.
	version *version
	values  map[fieldID]string
	// arrivals caches the use's trace of each entry, which each step through history needs again.
	arrivals map[string][]arrival
	// changes has the changes of Fields, and pendingChanges has the changes of Pending, newest first.
	changes, pendingChanges []revert
}

type field struct {
	Name string `json:"name"`
	// Value is nil if the field was removed, or is hidden. Was is the value that ran until Change arrived, or for a
	// pending field the running value. WasUnknown is set if the keys had an earlier value, but it may not have run.
	Value      *string `json:"value,omitempty"`
	Was        *string `json:"was,omitempty"`
	WasUnknown bool    `json:"wasUnknown,omitempty"`
	Removed    bool    `json:"removed,omitempty"`
	Hidden     bool    `json:"hidden,omitempty"`
	Key        string  `json:"key,omitempty"`
	// Overrides lists the earlier keys that have the field too.
	Overrides []setting `json:"overrides,omitempty"`
	// Change is the field's last change. If it is nil, Unknown says why.
	Change  *change `json:"change,omitempty"`
	Unknown string  `json:"unknown,omitempty"`
	// Imported is the same field in the source of an import, without its values. Only it has a Namespace.
	Imported  *field `json:"imported,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	// HeldBy says why a pending field hasn't arrived.
	HeldBy string `json:"heldBy,omitempty"`

	id fieldID
}

type setting struct {
	Key   string  `json:"key"`
	Value *string `json:"value,omitempty"`
}

func newSection(u *use, c content) *section {
	sec := &section{Container: u.container, Export: u.export.Metadata.Name, MountPath: u.mountPath, use: u, content: c}
	if c.hasFollowed {
		sec.addNote("The files may have changed since the container started. A program that read them only then has the earlier values.")
		for _, object := range u.unread {
			sec.addNote("The volume also needs %s, which can't be read. If it is missing, the kubelet keeps the old files.", object)
		}
	}
	if len(u.export.Spec.Restart) == 0 && !u.follows {
		sec.addNote("The export restarts no pod, so a change, or the way back, arrives only when you restart the pod.")
	}
	// A later source in doubt may have had any entry. Calling all values unknown would leave nothing to a user who may
	// not read the pod's Secrets, or who has rotated one.
	for _, a := range u.assignments {
		if c.unknown == "" && a.name == "" && a.doubt != "" && a.object != u.object {
			sec.addNote("A later source may override these values: %s.", a.doubt)
		}
	}
	return sec
}

// explain fills the section from the store.
func (sec *section) explain(s *source, wanted string) {
	sec.source, sec.wanted, sec.arrivals = s, wanted, map[string][]arrival{}
	sec.Namespace, sec.Channel, sec.Unknown = s.namespace, s.channelName, sec.content.unknown
	if sec.Unknown != "" {
		return
	}
	if sec.version == nil {
		sec.version = s.find(sec.content)
	}
	if sec.version == nil {
		sec.Unknown = "no release and no recent revision has this content: it was edited by hand, it isn't stored yet, or its release was deleted"
		sec.values, _ = s.split(sec.content.files)
		for id, value := range sec.values {
			sec.Fields = append(sec.Fields, &field{id: id, Value: &value})
		}
	} else {
		sec.Release, sec.Role = sec.version.release, s.roleOf(sec.version.release)
		sec.values, _ = s.values(sec.version)
		sec.Fields, sec.changes = s.describe(sec.version, sec.selects, wanted != "")
		sec.traceImports(sec.version, sec.Fields) // It compares the values in the keys' history, so it precedes setWas.
		sec.setWas()
		sec.findPending()
	}
	if s.err != nil {
		sec.Unknown = "the store can't be read: " + command.Message(s.err)
	}
	sec.Fields, sec.Pending = sec.named(sec.Fields), sec.named(sec.Pending)
	sec.findOverridden()
}

// findOverridden lists the variables or files that the container takes, or may take, from elsewhere.
func (sec *section) findOverridden() {
	sec.Uncertain = map[string]string{}
	for id := range sec.values {
		arrivals, overridden := sec.use.trace(id.entry)
		for _, name := range overridden {
			if sec.isWanted(arrival{name: name}, id) {
				sec.Overridden = append(sec.Overridden, name)
			}
		}
		for _, a := range arrivals {
			if a.doubt != "" && sec.isWanted(a, id) {
				sec.Uncertain[a.name] = a.doubt
			}
		}
	}
	slices.Sort(sec.Overridden)
	sec.Overridden = slices.Compact(sec.Overridden)
}

// namesOf returns the names under which the container certainly gets a field, if FIELD selects them.
func (sec *section) namesOf(id fieldID) (names []string) {
	arrivals, isCached := sec.arrivals[id.entry]
	if !isCached {
		arrivals, _ = sec.use.trace(id.entry)
		sec.arrivals[id.entry] = arrivals
	}
	for _, a := range arrivals {
		if a.doubt == "" && sec.isWanted(a, id) {
			names = append(names, a.nameOf(id))
		}
	}
	return names
}

// nameOf returns the name of a field in the container, such as DB_POOL, app.yaml:db.pool or URL:$(DB_HOST).
func (a arrival) nameOf(id fieldID) string {
	name := a.name
	for _, part := range []string{a.via, id.path} {
		if part != "" {
			name += ":" + part
		}
	}
	return name
}

// isWanted reports whether FIELD selects a field in a variable or file.
func (sec *section) isWanted(a arrival, id fieldID) bool {
	startsWithField := func(name string) bool { return strings.HasPrefix(normalize(name)+"_", normalize(sec.wanted)+"_") }
	return sec.wanted == "" || startsWithField(a.nameOf(id)) || startsWithField(a.via) || startsWithField(id.path)
}

// selects reports whether the container gets a field, and FIELD selects it.
func (sec *section) selects(id fieldID) bool { return len(sec.namesOf(id)) > 0 }

// named returns the fields under their names in the container, the newest changes first.
func (sec *section) named(fields []*field) (named []*field) {
	for _, f := range fields {
		for _, name := range sec.namesOf(f.id) {
			copied := *f
			copied.Name = name
			named = append(named, &copied)
		}
	}
	slices.SortFunc(named, func(a, b *field) int {
		return cmp.Or(cmp.Compare(b.revision(), a.revision()), cmp.Compare(a.Unknown, b.Unknown), cmp.Compare(a.Name, b.Name))
	})
	return named
}

func (f *field) revision() uint64 { return cmp.Or(f.Change, new(change)).Revision }

func (sec *section) newestChange() uint64 {
	if len(sec.Fields) == 0 {
		return 0
	}
	return sec.Fields[0].revision()
}

// normalize makes the spellings of a field equal, such as db.pool and DB_POOL.
func normalize(name string) string {
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return strings.ToUpper(strings.Join(strings.FieldsFunc(name, isSeparator), "_"))
}

func (s *source) roleOf(release string) string {
	switch r := s.rollout(); {
	case release == "":
		return ""
	case release == s.channel.Stable:
		return "stable"
	case release == r.Release && r.State == client.RolloutRunning:
		return "candidate"
	case release == r.Release:
		return string(r.State)
	case release == s.channel.Previous:
		return "previous"
	}
	return ""
}

// findPending finds the fields whose live value differs from the running one.
func (sec *section) findPending() {
	s := sec.source
	if s.live == nil {
		return
	}
	stored, ok := s.values(s.live)
	if !ok {
		sec.addNote("The newest keys don't parse or don't merge; conclave render shows why.")
		return
	}
	differs := map[fieldID]bool{}
	for _, id := range differences(sec.values, stored) {
		if sec.selects(id) {
			differs[id] = true
		}
	}
	if len(differs) == 0 {
		return
	}
	sec.Pending, sec.pendingChanges = s.describe(s.live, func(id fieldID) bool { return differs[id] }, sec.wanted != "")
	sec.traceImports(s.live, sec.Pending)
	for _, f := range sec.Pending {
		f.Was, f.HeldBy = valueOf(sec.values, f.id), sec.heldBy(cmp.Or(f.revision(), s.live.revision))
	}
}

// heldBy says why the change of a revision hasn't arrived.
func (sec *section) heldBy(revision uint64) string {
	s := sec.source
	r := s.rollout()
	isInRollout := revision <= cmp.Or(r.ReleaseRevision, r.ID) && revision > s.release(s.channel.Stable).Revision
	switch {
	case s.pinnedRelease != "" && sec.Reader != "":
		return fmt.Sprintf("the reader has the revision of release %s, so it may be pinned to that. %s", s.pinnedRelease, s.status)
	case s.pinnedRelease != "":
		return "the export is pinned to release " + s.pinnedRelease
	case s.channel.Held != "":
		return "the channel is held: " + s.channel.Held
	case isInRollout && r.State != client.RolloutRunning:
		return fmt.Sprintf("release %s was %s: %s", r.Release, r.State, r.Reason)
	case isInRollout:
		waiting := cmp.Or(r.Progress, &client.RolloutProgress{Waiting: "its readers"}).Waiting
		return fmt.Sprintf("release %s is rolling out, and waits for %s. %s", r.Release, waiting, s.status)
	case s.channelName != "" && revision > s.release(s.channel.Stable).Revision:
		return fmt.Sprintf("no rollout of channel %s has it yet", s.channelName)
	case sec.content.isOutdated:
		return "the container hasn't restarted since. " + s.status
	}
	return s.status
}

func (sec *section) hideValues() {
	for _, f := range slices.Concat(sec.Fields, sec.Pending) {
		f.Value, f.Was, f.Hidden = nil, nil, true
		for i := range f.Overrides {
			f.Overrides[i].Value = nil
		}
	}
}
