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

// Numbered names can spell a list, as in flags[0].enabled, flags.0.enabled and FLAGS_0_ENABLED. The revert of a
// revision treats them as ordinary fields and renumbers nothing. This file checks that the result equals the revert of
// a real list. Before and After are the versions around the revision, and Current is the latest.

// maxNumbersInName limits how many levels of nested lists are recognized in one name.
const maxNumbersInName = 4

// checkNumberedItems refuses an object's result that mixes two items, or leaves a gap between their numbers. For
// example, the revision changed FLAGS_0_ENABLED, and a later change inserted a new first flag. A revert by name
// would then change the wrong flag.
func (f fieldRevert) checkNumberedItems(path string, v threeway.Versions[*node], result *node) error {
	if f.numberedDepth == maxNumbersInName {
		return nil
	}
	inner := fieldRevert{numberedDepth: f.numberedDepth + 1}
	before := numberedListsOf(v.Before)
	after := numberedListsOf(v.After)
	current := numberedListsOf(v.Current)
	reverted := numberedListsOf(result)
	for _, prefix := range slices.Sorted(maps.Keys(current)) {
		// Numbers with gaps are part of a name, as in ERROR_404_PAGE, and spell no list.
		if !after[prefix].isConsecutive() || !current[prefix].isConsecutive() {
			continue
		}
		name := strings.TrimSuffix(memberPath(path, prefix), ".")
		want, err := inner.revertValue(name, threeway.Versions[*node]{
			Before: before[prefix].list(), After: after[prefix].list(), Current: current[prefix].list(),
		})
		if err != nil {
			return err
		}
		leavesGap := before[prefix].isConsecutive() && !reverted[prefix].isConsecutive()
		if leavesGap || !sameValue(want, reverted[prefix].list()) {
			return fmt.Errorf("the items of %s would need other numbers", describeField(name))
		}
	}
	return nil
}

// itemNumber matches a number in a name, with the brackets or separators around it.
var itemNumber = regexp.MustCompile(`\[(\d{1,9})\]\.?|(?:^|[._]+)(\d{1,9})(?:[._]+|$)`)

// numberedItems maps each item's number to an object with that item's fields.
type numberedItems map[int]*node

// numberedListsOf returns the lists that an object's names spell, by the part of the name before the number.
func numberedListsOf(object *node) map[string]numberedItems {
	lists := map[string]numberedItems{}
	for _, member := range object.children {
		at := itemNumber.FindStringIndex(member.name)
		// Only scalars count, and their kinds are below kindList.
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
		item.children = append(item.children, &node{
			kind: member.kind,
			name: member.name[at[1]:],
			text: member.text,
			tag:  member.tag,
		})
	}
	return lists
}

// isConsecutive reports whether the numbers run from 0 or 1 without a gap.
func (n numberedItems) isConsecutive() bool {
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
