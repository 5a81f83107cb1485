package document

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document/internal/threeway"
)

// listRevert takes a revision's change out of a list that changed again.
type listRevert struct {
	fields fieldRevert
	path   string
	items  threeway.Versions[[]*node]
	// back pairs made's items with then's, and forward pairs them with now's.
	back, forward *pairing
	// stayed marks the items of made that the revision neither added nor moved.
	stayed []bool
	// kept has now's items as the result has them. It is nil for one that leaves its place.
	kept []*node
	// restored has then's items that return to their place, and nil for the others.
	restored []*node
}

func (f fieldRevert) list(path string, v threeway.Versions[*node]) (*node, error) {
	then, made, now := v.Then.children, v.Made.children, v.Now.children
	l := &listRevert{
		fields:   f,
		path:     path,
		items:    threeway.Versions[[]*node]{Then: then, Made: made, Now: now},
		back:     pairItems(made, then),
		forward:  pairItems(made, now),
		kept:     slices.Clone(now),
		restored: make([]*node, len(then)),
	}
	if l.back.reorders() && l.forward.reorders() {
		return nil, fmt.Errorf("the order of %s changed again", describeField(path))
	}
	l.stayed = threeway.InOrder(l.back.next)
	strangers, err := l.restoreRemoved()
	if err != nil {
		return nil, err
	}
	for i := range made {
		if err := l.revertItem(i, strangers); err != nil {
			return nil, err
		}
	}
	return v.Now.withChildren(l.arrange()), nil
}

// restoreRemoved restores the items that the revision removed, unless they are back already.
// It reports whether now has strangers: items that neither then nor made has.
func (l *listRevert) restoreRemoved() (strangers bool, err error) {
	removed, added := unpaired(l.back.previous), unpaired(l.forward.previous)
	returned := pairItems(pick(l.items.Then, removed), pick(l.items.Now, added))
	for i, at := range removed {
		item, again := l.items.Then[at], returned.next[i]
		if again == threeway.NoMatch {
			l.restored[at] = item
		} else if !sameValue(item, l.items.Now[added[again]]) {
			return false, changedSince(l.itemPath(added[again]))
		}
	}
	return slices.Contains(returned.previous, threeway.NoMatch), nil
}

// revertItem undoes what the revision did to made's item i.
func (l *listRevert) revertItem(i int, strangers bool) error {
	thenAt, nowAt := l.back.next[i], l.forward.next[i]
	item := threeway.Versions[*node]{Made: l.items.Made[i]}
	if thenAt != threeway.NoMatch {
		item.Then = l.items.Then[thenAt]
	}
	switch {
	case l.stayed[i] && sameValue(item.Then, item.Made):
		return nil
	case l.forward.doubtful[i], nowAt == threeway.NoMatch && strangers:
		return ambiguousItem(l.path)
	case nowAt == threeway.NoMatch && thenAt == threeway.NoMatch && !l.removedAny():
		return nil // A later change removed what the revision added.
	case nowAt == threeway.NoMatch:
		return fmt.Errorf("the revision changed an item of %s that was removed since", describeField(l.path))
	}
	item.Now = l.items.Now[nowAt]
	reverted, err := l.fields.value(l.itemPath(nowAt), item)
	if err != nil {
		return err
	}
	l.kept[nowAt] = nil
	if l.stayed[i] {
		l.kept[nowAt] = reverted
	} else if thenAt != threeway.NoMatch {
		l.restored[thenAt] = reverted
	}
	return nil
}

// removedAny reports whether the revision removed an item. One that it added may then be a new form of that.
func (l *listRevert) removedAny() bool { return slices.Contains(l.back.previous, threeway.NoMatch) }

// arrange returns the kept items in now's order, and each restored one beside its former neighbour.
func (l *listRevert) arrange() (items []*node) {
	behind, ahead := l.gaps()
	inGap := make([][]*node, len(l.kept)+1)
	passed := 0 // The items of made before the place of then's current item.
	for thenAt, item := range l.restored {
		if madeAt := l.back.previous[thenAt]; madeAt != threeway.NoMatch && l.stayed[madeAt] {
			passed = madeAt + 1
		}
		if item == nil {
			continue
		}
		gap := behind[passed]
		if passed < len(l.stayed) && !l.stayed[passed] { // It takes the place of the item that replaced it.
			passed++
			gap = behind[passed]
		} else if l.fields.laterFirst {
			gap = ahead[passed]
		}
		inGap[gap] = append(inGap[gap], item)
	}
	for i, item := range l.kept {
		items = append(items, inGap[i]...)
		if item != nil {
			items = append(items, item)
		}
	}
	return append(items, inGap[len(l.kept)]...)
}

// gaps maps each gap between made's items to two gaps of now: that behind the nearest
// surviving item before it, and that ahead of the nearest one after it. Gap i is before item i.
func (l *listRevert) gaps() (behind, ahead []int) {
	count := len(l.items.Made)
	behind, ahead = make([]int, count+1), make([]int, count+1)
	for i, nowAt := range l.forward.next {
		behind[i+1] = behind[i]
		if nowAt != threeway.NoMatch {
			behind[i+1] = nowAt + 1
		}
	}
	ahead[count] = len(l.items.Now)
	for i, nowAt := range slices.Backward(l.forward.next) {
		ahead[i] = ahead[i+1]
		if nowAt != threeway.NoMatch {
			ahead[i] = nowAt
		}
	}
	return behind, ahead
}

func (l *listRevert) itemPath(nowAt int) string { return fmt.Sprintf("%s[%d]", l.path, nowAt) }

func ambiguousItem(list string) error {
	return fmt.Errorf("it is unclear which item of %s the revision changed", describeField(list))
}

// unpaired returns the positions that have no partner.
func unpaired(partners []int) (positions []int) {
	for i, partner := range partners {
		if partner == threeway.NoMatch {
			positions = append(positions, i)
		}
	}
	return positions
}

func pick(items []*node, positions []int) []*node {
	picked := make([]*node, len(positions))
	for i, at := range positions {
		picked[i] = items[at]
	}
	return picked
}

// Names can spell a list, as in flags[0].enabled, flags.0.enabled and FLAGS_0_ENABLED. A revert
// goes by those names and renumbers nothing. So its result must equal that for a real list.

// maxNumbersInName limits the nested lists that one name is searched for.
const maxNumbersInName = 4

// itemNumber matches a number in a name, with the marks around it.
var itemNumber = regexp.MustCompile(`\[(\d{1,9})\]\.?|(?:^|[._]+)(\d{1,9})(?:[._]+|$)`)

// numberedItems has each item as an object of the fields with its number.
type numberedItems map[int]*node

// numberedListsOf returns the lists that an object's names spell, by the part of the name before the number.
func numberedListsOf(object *node) map[string]numberedItems {
	lists := map[string]numberedItems{}
	for _, member := range object.children {
		at := itemNumber.FindStringIndex(member.name)
		if at == nil || member.kind >= kindList {
			continue
		}
		prefix := member.name[:at[0]]
		number, _ := strconv.Atoi(strings.Trim(member.name[at[0]:at[1]], "[]._")) // It has at most nine digits.
		if lists[prefix] == nil {
			lists[prefix] = numberedItems{}
		}
		if lists[prefix][number] == nil {
			lists[prefix][number] = &node{kind: kindObject}
		}
		item := lists[prefix][number]
		item.children = append(item.children, &node{kind: member.kind, name: member.name[at[1]:], text: member.text, tag: member.tag})
	}
	return lists
}

// checkNumberedItems refuses an object's result that mixes two items, or leaves a gap between their numbers.
func (f fieldRevert) checkNumberedItems(path string, v threeway.Versions[*node], result *node) error {
	if f.numbers == maxNumbersInName {
		return nil
	}
	inner := fieldRevert{numbers: f.numbers + 1}
	then, made, now := numberedListsOf(v.Then), numberedListsOf(v.Made), numberedListsOf(v.Now)
	reverted := numberedListsOf(result)
	for _, prefix := range slices.Sorted(maps.Keys(now)) {
		if !made[prefix].counts() || !now[prefix].counts() { // The numbers are names, as in ERROR_404_PAGE.
			continue
		}
		name := strings.TrimSuffix(memberPath(path, prefix), ".")
		want, err := inner.value(name, threeway.Versions[*node]{
			Then: then[prefix].list(), Made: made[prefix].list(), Now: now[prefix].list(),
		})
		if err != nil {
			return err
		}
		leavesGap := then[prefix].counts() && !reverted[prefix].counts()
		if leavesGap || !sameValue(want, reverted[prefix].list()) {
			return fmt.Errorf("the items of %s would need other numbers", describeField(name))
		}
	}
	return nil
}

// counts reports whether the numbers run from 0 or 1 without a gap.
func (n numberedItems) counts() bool {
	first := 0
	if n[0] == nil {
		first = 1
	}
	for i := range len(n) {
		if n[first+i] == nil {
			return false
		}
	}
	return true
}

func (n numberedItems) list() *node {
	list := &node{kind: kindList}
	for _, number := range slices.Sorted(maps.Keys(n)) {
		list.children = append(list.children, n[number])
	}
	return list
}
