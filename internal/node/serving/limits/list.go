package limits

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// nearlyFullRatio is the share of a limit from which users are warned. The alert ConclaveLimitNearlyFull has
	// the same threshold.
	nearlyFullRatio = 0.9
	// maxPerKind limits the entries of one kind. So many full namespaces can't hide a limit of another kind.
	maxPerKind = 20
)

// Use says how much of one limit is used. Without Namespace and Member, the limit is the whole store's.
type Use struct {
	Name      string `json:"name"`
	Namespace string `json:"namespace,omitempty"`
	Member    string `json:"member,omitempty"`
	Used      int64  `json:"used"`
	Limit     int64  `json:"limit"`
	// Warning and Advice are set only if the limit is nearly full.
	Warning string `json:"warning,omitempty"`
	Advice  string `json:"advice,omitempty"`
}

// Ratio returns the used share of the limit. It exceeds 1 if the limit was lowered below its use.
func (u *Use) Ratio() float64 {
	if u.Limit <= 0 {
		return 1
	}
	return float64(u.Used) / float64(u.Limit)
}

func (u *Use) isNearlyFull() bool { return u.Ratio() >= nearlyFullRatio }

// Disk is a member's volume.
type Disk struct {
	Member               string
	UsedBytes, SizeBytes int64
}

// Permissions reports whether the reader of a list or of advice has a permission.
type Permissions func(access.Need) bool

// on reports whether the reader has a permission on a whole namespace, or on the store for "".
func (may Permissions) on(right access.Right, namespace string) bool {
	return may(access.Need{Right: right, Namespace: namespace, Prefix: true})
}

// Options are the input of List. Only Namespace and Disks are optional.
type Options struct {
	View *config.View
	// Namespace, unless empty, omits the limits of all other namespaces.
	Namespace string
	Disks     []Disk
	May       Permissions
	// WithoutDead returns the store's access document without the tokens and revocations that a node would drop
	// to make room.
	WithoutDead func(*access.Document) *access.Document
	Advisor     *Advisor
}

// List returns the fullest use of each kind of limit, and the others that are nearly full, up to maxPerKind. The
// fullest come first. It takes time in proportion to the number of namespaces.
func List(o Options) []Use {
	m := &measurement{Options: o, byKind: map[*kind][]Use{}}
	m.addNamespaces()
	m.addAccess()
	m.add(storeQuota, Use{Used: o.View.LiveBytes, Limit: o.View.Settings.QuotaBytes})
	for _, d := range o.Disks {
		if d.SizeBytes > 0 { // A member that hasn't reported has no size.
			writable := sizing.WritableBytes(d.SizeBytes, o.View.StateBytes())
			m.add(disk, Use{Member: d.Member, Used: d.UsedBytes, Limit: writable})
		}
	}

	var list []Use
	for k, uses := range m.byKind {
		for _, use := range uses {
			if use.isNearlyFull() {
				use.Warning = describe(k, &use)
				use.Advice = m.advise(k, &use)
			}
			list = append(list, use)
		}
	}
	slices.SortFunc(list, fullestFirst)
	return list
}

func fullestFirst(a, b Use) int {
	return cmp.Or(cmp.Compare(b.Ratio(), a.Ratio()),
		strings.Compare(a.Name, b.Name), strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Member, b.Member))
}

// measurement is one call of List.
type measurement struct {
	Options
	// byKind holds the entries of each kind, the fullest first. Only the first may be less than nearly full.
	byKind map[*kind][]Use
}

// add records a use if it belongs in the list, and the reader may see it.
func (m *measurement) add(k *kind, use Use) {
	use.Name = k.name
	uses := m.byKind[k]
	at, _ := slices.BinarySearchFunc(uses, use, fullestFirst)
	belongs := at == 0 || (at < maxPerKind && use.isNearlyFull())
	if !belongs || (k.right != "" && !m.May.on(k.right, use.Namespace)) {
		return
	}
	uses = slices.Insert(uses, at, use)
	last := len(uses) - 1
	if last == maxPerKind || (last > 0 && !uses[last].isNearlyFull()) {
		uses = uses[:last]
	}
	m.byKind[k] = uses
}

// addCount is add for a limit on a number of items. It omits a limit of which nothing is used.
func (m *measurement) addCount(k *kind, namespace string, used, limit int) {
	if used > 0 {
		m.add(k, Use{Namespace: namespace, Used: int64(used), Limit: int64(limit)})
	}
}

func (m *measurement) includes(namespace string) bool {
	return m.Namespace == "" || namespace == m.Namespace
}

func (m *measurement) addNamespaces() {
	withSettings := 0
	for n := range m.View.Namespaces() {
		if n.SettingsRevision != 0 {
			withSettings++
		}
		if !m.includes(n.Name) {
			continue
		}
		if n.Settings.QuotaBytes > 0 {
			m.add(namespaceQuota, Use{Namespace: n.Name, Used: n.Bytes, Limit: n.Settings.QuotaBytes})
		}
		m.addCount(releases, n.Name, len(m.View.Releases(n.Name)), config.MaxReleases)
		m.addCount(channels, n.Name, len(m.View.Channels(n.Name)), config.MaxChannels)
		m.addCount(schemas, n.Name, n.Schemas, config.MaxSchemas)
	}
	m.addCount(namespaceSettings, "", withSettings, config.MaxConfiguredNamespaces)
}

func (m *measurement) addAccess() {
	policy := m.View.Access()
	for _, namespace := range policy.Namespaces() {
		if m.includes(namespace) {
			m.addDocument(namespace, policy.Document(namespace))
		}
	}
	documents, bytes := m.View.AccessUsage()
	m.addCount(accessDocuments, "", documents, config.MaxAccessDocuments)
	m.addCount(accessMemory, "", int(bytes), config.MaxAccessBytes)

	if stored := policy.Document(""); stored != nil {
		live := m.WithoutDead(stored)
		m.addDocument("", live)
		m.addCount(tokens, "", len(live.Tokens), access.MaxTokens)
		m.addCount(revocations, "", len(live.Revocations), access.MaxRevocations)
		m.addCount(accessGroups, "", len(live.Groups), access.MaxGroups)
	}
}

func (m *measurement) addDocument(namespace string, d *access.Document) {
	if !m.May.on(access.Access, namespace) {
		return // add would drop both entries, so save the encoding.
	}
	encoded, _ := json.Marshal(d) // A stored document has passed Check, which encodes it.
	m.addCount(accessDocumentSize, namespace, len(encoded), access.MaxDocumentBytes)
	m.addCount(accessRules, namespace, len(d.Rules), access.MaxRules)
}

// describe returns the warning for a nearly full limit.
func describe(k *kind, use *Use) string {
	subject := "the store"
	if use.Namespace != "" {
		subject = "namespace " + use.Namespace
	} else if use.Member != "" {
		subject = use.Member
	}
	noun := strings.Replace(k.noun, "%d", fmt.Sprint(use.Limit), 1)
	if use.Used >= use.Limit {
		return fmt.Sprintf("%s has used all of %s", subject, noun)
	}
	return fmt.Sprintf("%s has used %d%% of %s", subject, percent(use.Used, use.Limit), noun)
}

func (m *measurement) advise(k *kind, use *Use) string {
	switch k {
	case disk:
		return diskAdvice(use, m.View.StateBytes())
	case storeQuota:
		return m.Advisor.StoreQuota(m.View, m.May)
	case namespaceQuota:
		return NamespaceQuota(m.View, use.Namespace)
	case releases:
		return cmp.Or(PruneAdvice(m.View, use.Namespace), k.advice)
	}
	return k.advice
}

// diskAdvice says how to make room on a member's volume. Members report only the use of the whole file system, so
// their own part is estimated from the size of the state.
func diskAdvice(use *Use, stateBytes int64) string {
	own := sizing.MemberDiskBytes(stateBytes)
	if other := use.Used - own; other > own {
		return fmt.Sprintf("the store has only %s, so other data probably fills the disk or uses up its inodes; remove that data, or enlarge the volume",
			sizing.MiB(stateBytes))
	}
	return "enlarge its volume, or lower the history's size and delete keys"
}

// percent returns a share in whole percent, rounded down.
func percent(part, whole int64) int64 { return 100 * part / max(whole, 1) }
