package document

import (
	"fmt"
	"slices"
)

// listRevert takes a revision's change out of a list that changed again.
type listRevert struct {
	fields fieldRevert
	path   string
	items  versions[[]*node]
	// back pairs made's items with then's, and forward pairs them with now's.
	back, forward *pairing
	// stayed marks the items of made that the revision neither added nor moved.
	stayed []bool
	// kept has now's items as the result has them. It is nil for one that leaves its place.
	kept []*node
	// restored has then's items that return to their place, and nil for the others.
	restored []*node
}

func (f fieldRevert) list(path string, v versions[*node]) (*node, error) {
	then, made, now := v.then.children, v.made.children, v.now.children
	l := &listRevert{
		fields:   f,
		path:     path,
		items:    versions[[]*node]{then, made, now},
		back:     pairItems(made, then),
		forward:  pairItems(made, now),
		kept:     slices.Clone(now),
		restored: make([]*node, len(then)),
	}
	if l.back.reorders() && l.forward.reorders() {
		return nil, fmt.Errorf("the order of %s changed again", describeField(path))
	}
	l.stayed = inOrder(l.back.next)
	strangers, err := l.restoreRemoved()
	if err != nil {
		return nil, err
	}
	for i := range made {
		if err := l.revertItem(i, strangers); err != nil {
			return nil, err
		}
	}
	return v.now.withChildren(l.arrange()), nil
}

// restoreRemoved restores the items that the revision removed, unless they are back already.
// It reports whether now has strangers: items that neither then nor made has.
func (l *listRevert) restoreRemoved() (strangers bool, err error) {
	removed, added := unpaired(l.back.previous), unpaired(l.forward.previous)
	returned := pairItems(pick(l.items.then, removed), pick(l.items.now, added))
	for i, at := range removed {
		item, again := l.items.then[at], returned.next[i]
		if again == none {
			l.restored[at] = item
		} else if !sameValue(item, l.items.now[added[again]]) {
			return false, changedSince(l.itemPath(added[again]))
		}
	}
	return slices.Contains(returned.previous, none), nil
}

// revertItem undoes what the revision did to made's item i.
func (l *listRevert) revertItem(i int, strangers bool) error {
	thenAt, nowAt := l.back.next[i], l.forward.next[i]
	item := versions[*node]{made: l.items.made[i]}
	if thenAt != none {
		item.then = l.items.then[thenAt]
	}
	switch {
	case l.stayed[i] && sameValue(item.then, item.made):
		return nil
	case l.forward.doubtful[i], nowAt == none && strangers:
		return ambiguousItem(l.path)
	case nowAt == none && thenAt == none && !l.removedAny():
		return nil // A later change removed what the revision added.
	case nowAt == none:
		return fmt.Errorf("the revision changed an item of %s that was removed since", describeField(l.path))
	}
	item.now = l.items.now[nowAt]
	reverted, err := l.fields.value(l.itemPath(nowAt), item)
	if err != nil {
		return err
	}
	l.kept[nowAt] = nil
	if l.stayed[i] {
		l.kept[nowAt] = reverted
	} else if thenAt != none {
		l.restored[thenAt] = reverted
	}
	return nil
}

// removedAny reports whether the revision removed an item. One that it added may then be a new form of that.
func (l *listRevert) removedAny() bool { return slices.Contains(l.back.previous, none) }

// arrange returns the kept items in now's order, and each restored one beside its former neighbour.
func (l *listRevert) arrange() (items []*node) {
	behind, ahead := l.gaps()
	inGap := make([][]*node, len(l.kept)+1)
	passed := 0 // The items of made before the place of then's current item.
	for thenAt, item := range l.restored {
		if madeAt := l.back.previous[thenAt]; madeAt != none && l.stayed[madeAt] {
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
	count := len(l.items.made)
	behind, ahead = make([]int, count+1), make([]int, count+1)
	for i, nowAt := range l.forward.next {
		behind[i+1] = behind[i]
		if nowAt != none {
			behind[i+1] = nowAt + 1
		}
	}
	ahead[count] = len(l.items.now)
	for i, nowAt := range slices.Backward(l.forward.next) {
		ahead[i] = ahead[i+1]
		if nowAt != none {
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
		if partner == none {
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
