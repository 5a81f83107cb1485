package summary

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

const (
	// MaxFields limits Summary.Fields.
	MaxFields = 3
	// shortTextBytes is the length of the longest text in a summary.
	shortTextBytes = 80
	// MaxValueBytes is the size of the largest value whose content a summary describes.
	MaxValueBytes = 32 << 10
	// A Budget lets values be parsed until they add up to summaryBytes or summaryNodes.
	summaryBytes = 256 << 10
	summaryNodes = 30_000
)

// Summary describes a change of a value in a few words. It is empty for a value that is
// large or binary. Its two sides never look equal.
type Summary struct {
	// Before and After are set if each side is absent or one short line.
	Before, After *string
	// Fields are the first changed fields of a file, or else its changed lines, such as "line 3".
	// ChangedFields counts all.
	Fields        []FieldChange
	ChangedFields int
}

// FieldChange is a changed field, such as db.pool. A side is nil if it lacks the field.
type FieldChange struct {
	Path          string
	Before, After *string
}

// Budget limits the work of a series of summaries. The zero value is unspent.
type Budget struct {
	// bytes and nodes count what has been parsed, against summaryBytes and summaryNodes.
	bytes, nodes int
	// lineBytes counts the texts that were compared by lines.
	lineBytes int
}

// Summarize compares two versions of a key within the budget. A side is nil if the key is absent.
func (b *Budget) Summarize(w docmodel.Runner, before, after *docmodel.Part) (summary Summary) {
	if before == nil || after == nil {
		return summarizeValues(before, after)
	}
	if bytes.Equal(before.Value, after.Value) {
		if before.MediaType != after.MediaType {
			summary.addTexts("media type", before.MediaType, after.MediaType)
		}
		return summary
	}
	// A value means something else once it gains or loses the type JSON or YAML, so that change comes first.
	if textfile.SyntaxOf(before.MediaType) != textfile.SyntaxOf(after.MediaType) {
		summary.addTexts("media type", before.MediaType, after.MediaType)
	}
	content := b.summarizeContent(w, before, after)
	content.ChangedFields += summary.ChangedFields
	fields := slices.Concat(summary.Fields, content.Fields)
	content.Fields = fields[:min(len(fields), MaxFields)]
	return content
}

// summarizeContent compares two different values by their fields, as a whole, or by their lines.
func (b *Budget) summarizeContent(w docmodel.Runner, before, after *docmodel.Part) (summary Summary) {
	old, next := b.documents(w, before), b.documents(w, after)
	if len(old) == len(next) {
		for i := range old {
			summary.compare("", old[i].Root, next[i].Root)
		}
	}
	// An empty path means that the whole value changed, which the fallbacks below show better.
	if summary.ChangedFields > 0 && summary.Fields[0].Path != "" {
		return summary
	}
	summary = summarizeValues(before, after)
	if summary.Before == nil {
		return b.summarizeLines(before.Value, after.Value)
	}
	return summary
}

// summarizeValues returns both values, if each is absent or one short line.
func summarizeValues(before, after *docmodel.Part) Summary {
	old, oldFits := shortText(before)
	next, nextFits := shortText(after)
	switch {
	case !oldFits || !nextFits:
		return Summary{}
	case old == nil || next == nil:
	case *old == *next: // Only one has a final newline.
		*old, *next = string(before.Value), string(after.Value)
	case lookAlike(*old, *next):
		*old, *next = distinguish(*old, *next)
	}
	return Summary{Before: old, After: next}
}

// shortText returns a value without its final newline, and whether it is one short line. An absent value fits.
func shortText(p *docmodel.Part) (text *string, fits bool) {
	if p == nil {
		return nil, true
	}
	if len(p.Value) > shortTextBytes {
		return nil, false
	}
	line := strings.TrimSuffix(string(p.Value), "\n")
	return &line, utf8.ValidString(line) && !strings.ContainsFunc(line, unicode.IsControl)
}

// summarizeLines returns the changed lines of two texts, if the budget allows it.
func (b *Budget) summarizeLines(before, after []byte) (summary Summary) {
	size := len(before) + len(after)
	if max(len(before), len(after)) > MaxValueBytes || b.lineBytes+size > summaryBytes {
		return summary
	}
	oldText, wasText := textfile.Comparable(before)
	nextText, isText := textfile.Comparable(after)
	if !wasText || !isText {
		return summary
	}
	b.lineBytes += size
	if bytes.Equal(oldText, nextText) {
		summary.addTexts("encoding", describeEncoding(before), describeEncoding(after))
		return summary
	}
	old, next := splitLines(oldText), splitLines(nextText)
	align(old, next, func(i, j int) {
		switch {
		case j == absent:
			summary.add(lineName(i), new(shortLine(old[i])), nil)
		case i == absent:
			summary.add(lineName(j), nil, new(shortLine(next[j])))
		case old[i] != next[j]:
			summary.addTexts(lineName(j), old[i], next[j])
		}
	})
	// The texts differ, but their lines are equal. Only the final newline can be the cause.
	if summary.ChangedFields == 0 {
		ending := func(text []byte) *string { return new(strconv.FormatBool(bytes.HasSuffix(text, []byte("\n")))) }
		summary.add("final newline", ending(oldText), ending(nextText))
	}
	return summary
}

func splitLines(text []byte) (lines []string) {
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	return lines
}

// describeEncoding returns a text's encoding and size. The size reveals a byte order mark.
func describeEncoding(data []byte) string {
	return fmt.Sprintf("%s, %d bytes", cmp.Or(textfile.WideEncoding(data), "UTF-8"), len(data))
}

func lineName(index int) string { return fmt.Sprintf("line %d", index+1) }

// documents returns a file's parsed documents, or nil if it has no format, doesn't parse or exceeds the budget.
func (b *Budget) documents(w docmodel.Runner, p *docmodel.Part) []*tree.Document {
	if docmodel.FormatOf(*p) == "" || len(p.Value) > MaxValueBytes {
		return nil
	}
	if b.bytes+len(p.Value) > summaryBytes || b.nodes >= summaryNodes {
		return nil
	}
	// The parser stops at MaxNodes. Start its count so high that only the rest of summaryNodes is left.
	start := docmodel.MaxNodes - summaryNodes + b.nodes
	var file tree.Forest
	file.Budget.Nodes = start
	err := file.Parse(w, p, tree.UncorrectedSplit)
	b.bytes += len(p.Value)
	b.nodes += file.Budget.Nodes - start
	if err != nil {
		return nil
	}
	return file.Documents
}

// add counts a changed field, and lists it if it is among the first.
func (s *Summary) add(path string, before, after *string) {
	s.ChangedFields++
	if len(s.Fields) < MaxFields {
		s.Fields = append(s.Fields, FieldChange{Path: path, Before: before, After: after})
	}
}

// addTexts adds a changed field, with its two texts shortened so that they still look different.
func (s *Summary) addTexts(path, before, after string) {
	if len(s.Fields) < MaxFields { // Otherwise they are only counted.
		before, after = distinguish(before, after)
	}
	s.add(path, &before, &after)
}

// compare adds the differences between two nodes, either of which may be nil.
func (s *Summary) compare(path string, old, next *tree.Node) {
	switch {
	case old == nil || next == nil:
		s.add(path, brief(old), brief(next))
	case old.Kind != next.Kind:
		s.add(path, briefAgainst(old, next), briefAgainst(next, old))
	case old.Kind == tree.KindObject:
		s.compareMembers(path, old.Children, next.Children)
	case old.Kind == tree.KindList:
		s.compareItems(path, old.Children, next.Children)
	case old.Text != next.Text:
		s.addTexts(path, old.Text, next.Text)
	}
}

// compareMembers adds the differences between the members of two objects.
func (s *Summary) compareMembers(path string, old, next []*tree.Node) {
	oldByName, nextByName := groupByName(old), groupByName(next)
	for _, member := range next {
		if occurrences := nextByName[member.Name]; occurrences[0] == member {
			s.compareOccurrences(tree.MemberPath(path, member.Name), oldByName[member.Name], occurrences)
		}
	}
	for _, member := range old {
		if nextByName[member.Name] == nil {
			s.compare(tree.MemberPath(path, member.Name), member, nil)
		}
	}
}

func groupByName(members []*tree.Node) map[string][]*tree.Node {
	groups := make(map[string][]*tree.Node, len(members))
	for _, member := range members {
		groups[member.Name] = append(groups[member.Name], member)
	}
	return groups
}

// compareOccurrences adds the differences between the members of one name. A properties or dotenv file may repeat
// a name. Each occurrence counts, because a later one can use an earlier one, as in PATH=$PATH:/bin.
func (s *Summary) compareOccurrences(path string, old, next []*tree.Node) {
	if len(old) == 1 && len(next) == 1 {
		s.compare(path, old[0], next[0])
		return
	}
	seed := maphash.MakeSeed()
	align(hashItems(seed, old), hashItems(seed, next), func(i, j int) {
		switch {
		case j == absent:
			s.compare(path, old[i], nil)
		case i == absent:
			s.compare(path, nil, next[j])
		default:
			s.compare(path, old[i], next[j])
		}
	})
}

// hashOf returns a hash that is the same for equal nodes. It reads only the start of a long text, because aliases
// may repeat that text many times.
func hashOf(n *tree.Node, seed maphash.Seed) uint64 {
	const textBytes = 256
	nameHash := maphash.String(seed, n.Name[:min(len(n.Name), textBytes)])
	textHash := maphash.String(seed, n.Text[:min(len(n.Text), textBytes)])
	sum := nameHash ^ (31 * textHash)
	for _, child := range n.Children {
		sum = 31*sum + hashOf(child, seed)
	}
	return sum
}

// compareItems adds the differences between two lists. It names a removed item by its old index, and any other
// item by its new index.
func (s *Summary) compareItems(path string, old, next []*tree.Node) {
	seed := maphash.MakeSeed()
	oldHashes := hashItems(seed, old)
	nextHashes := hashItems(seed, next)
	comparePair := func(i, j int) {
		switch {
		case j == absent:
			s.compare(fmt.Sprintf("%s[%d]", path, i), old[i], nil)
		case i == absent:
			s.compare(fmt.Sprintf("%s[%d]", path, j), nil, next[j])
		default:
			s.compare(fmt.Sprintf("%s[%d]", path, j), old[i], next[j])
		}
	}
	origins := originsOfItems(oldHashes, nextHashes)
	kept := slices.DeleteFunc(slices.Clone(origins), func(i int) bool { return i == absent })
	// Walk both lists in order if no item moved, or if duplicates make it impossible to determine which one did.
	if slices.IsSorted(kept) || repeatsAnItem(oldHashes) || repeatsAnItem(nextHashes) {
		align(oldHashes, nextHashes, comparePair)
		return
	}
	// Items moved, so pairing them by index would show false edits.
	s.addFirstSwap(path, old, kept)
	for i, j := range originsOfItems(nextHashes, oldHashes) {
		if j == absent {
			comparePair(i, absent)
		}
	}
	for j, i := range origins {
		comparePair(i, j)
	}
}

func hashItems(seed maphash.Seed, items []*tree.Node) []uint64 {
	hashes := make([]uint64, len(items))
	for i, item := range items {
		hashes[i] = hashOf(item, seed)
	}
	return hashes
}

func repeatsAnItem(hashes []uint64) bool {
	distinct := slices.Compact(slices.Sorted(slices.Values(hashes)))
	return len(distinct) < len(hashes)
}

// originsOfItems returns, for each item of next, the index of an equal item in old, or absent.
func originsOfItems(old, next []uint64) []int {
	indexes := make(map[uint64]int, len(old))
	for i, hash := range old {
		indexes[hash] = i
	}
	origins := make([]int, len(next))
	for j, hash := range next {
		i, found := indexes[hash]
		if !found {
			i = absent
		}
		origins[j] = i
	}
	return origins
}

// addFirstSwap adds the first two items that changed their order. kept has the old indexes of the remaining
// items, in their new order.
func (s *Summary) addFirstSwap(path string, old []*tree.Node, kept []int) {
	for n := 1; n < len(kept); n++ {
		first, second := kept[n], kept[n-1]
		if first > second {
			continue
		}
		a, b := *brief(old[first]), *brief(old[second])
		if a == b {
			a, b = fmt.Sprintf("item %d", first), fmt.Sprintf("item %d", second)
		}
		s.addTexts(path+"[order]", a+" before "+b, b+" before "+a)
		return
	}
}

// absent is the index of an item that one of two lists lacks.
const absent = -1

// align calls pair with the indexes of the items that correspond in two lists. It takes linear time. Lists of
// the same length correspond by index, because their items were most likely edited.
func align[T comparable](old, next []T, pair func(i, j int)) {
	// These count the occurrences of each item that are still ahead.
	aheadInOld, aheadInNext := map[T]int{}, map[T]int{}
	for _, item := range old {
		aheadInOld[item]++
	}
	for _, item := range next {
		aheadInNext[item]++
	}
	i, j := 0, 0
	for i < len(old) || j < len(next) {
		oldRemaining := len(old) - i
		nextRemaining := len(next) - j
		same := oldRemaining > 0 && nextRemaining > 0 && old[i] == next[j]
		// The longer side may skip an item if the other side has ended, or if that side's next item still lies ahead.
		maySkipOld := oldRemaining > nextRemaining && (nextRemaining == 0 || aheadInOld[next[j]] > 0)
		maySkipNext := nextRemaining > oldRemaining && (oldRemaining == 0 || aheadInNext[old[i]] > 0)
		switch {
		case !same && maySkipOld:
			pair(i, absent)
			aheadInOld[old[i]]--
			i++
		case !same && maySkipNext:
			pair(absent, j)
			aheadInNext[next[j]]--
			j++
		default:
			pair(i, j)
			aheadInOld[old[i]]--
			aheadInNext[next[j]]--
			i++
			j++
		}
	}
}
