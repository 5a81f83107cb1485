package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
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
	// Overridden lists the variables that the container takes from elsewhere instead.
	Overridden []string `json:"overridden,omitempty"`
	Notes      []string `json:"notes,omitempty"`

	use     *use
	content content
	source  *source
	// wanted is the argument FIELD, or "".
	wanted string
	// version is nil if the origin is unknown. values has all fields of the content.
	version *version
	values  map[fieldID]string
	// changes has the changes of Fields, and pendingChanges those of Pending, newest first.
	changes, pendingChanges []revert
}

type field struct {
	Name string `json:"name"`
	// Value is nil if the field was removed, or is hidden. Was is the value before Change, or for a pending field the
	// running value.
	Value   *string `json:"value,omitempty"`
	Was     *string `json:"was,omitempty"`
	Removed bool    `json:"removed,omitempty"`
	Hidden  bool    `json:"hidden,omitempty"`
	Key     string  `json:"key,omitempty"`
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
	if c.note != "" {
		sec.addNote("%s", c.note)
	}
	if len(u.export.Spec.Restart) == 0 && !u.follows {
		sec.addNote("The export restarts no pod, so a change, or the way back, arrives only when you restart the pod.")
	}
	for _, name := range u.unread {
		sec.addNote("A later envFrom may override these variables, and its %s can't be read.", name)
	}
	return sec
}

// explain fills the section from the store.
func (sec *section) explain(s *source, wanted string) {
	sec.source, sec.wanted = s, wanted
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
		sec.traceImports(sec.version, sec.Fields)
		sec.findPending()
	}
	if s.err != nil {
		sec.Unknown = "the store can't be read: " + command.Message(s.err)
	}
	sec.Fields, sec.Pending = sec.named(sec.Fields), sec.named(sec.Pending)
	for id := range sec.values {
		_, overridden := sec.namesOf(id)
		sec.Overridden = append(sec.Overridden, overridden...)
	}
	slices.Sort(sec.Overridden)
}

// namesOf returns the names under which the container would get a field, if FIELD selects them. The container takes
// the overridden ones from elsewhere.
func (sec *section) namesOf(id fieldID) (names, overridden []string) {
	isWanted := func(name string) bool {
		return sec.wanted == "" || strings.HasPrefix(normalize(name)+"_", normalize(sec.wanted)+"_")
	}
	for _, entry := range sec.use.namesOf(id.entry) {
		name := entry
		if id.path != "" {
			name += ":" + id.path
		}
		switch {
		case !isWanted(name) && !isWanted(id.path):
		case sec.use.overridden[entry]:
			overridden = append(overridden, name)
		default:
			names = append(names, name)
		}
	}
	return names, overridden
}

// selects reports whether the container gets a field, and FIELD selects it.
func (sec *section) selects(id fieldID) bool {
	names, _ := sec.namesOf(id)
	return len(names) > 0
}

// named returns the fields under their names in the container, the newest changes first.
func (sec *section) named(fields []*field) (named []*field) {
	for _, f := range fields {
		names, _ := sec.namesOf(f.id)
		for _, name := range names {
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
