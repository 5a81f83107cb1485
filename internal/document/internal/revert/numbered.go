package revert

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/threeway"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// Numbered names can spell a list, as in flags[0].enabled, flags.0.enabled and FLAGS_0_ENABLED. The revert of a
// revision treats them as ordinary fields and renumbers nothing. This file checks that the result equals the revert of
// a real list. Before and After are the versions around the revision, and Current is the latest.

// maxNumbersInName limits how many levels of nested lists are recognized in one name.
const maxNumbersInName = 4

// checkNumberedItems refuses an object's result that mixes two items, or leaves a gap between their numbers. For
// example, the revision changed FLAGS_0_ENABLED, and a later change inserted a new first flag. A revert by name
// would then change the wrong flag.
func (f fieldRevert) checkNumberedItems(path string, v threeway.Versions[*tree.Node], result *tree.Node) error {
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
		name := strings.TrimSuffix(tree.MemberPath(path, prefix), ".")
		want, err := inner.revertValue(name, threeway.Versions[*tree.Node]{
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
type numberedItems map[int]*tree.Node

// numberedListsOf returns the lists that an object's names spell, by the part of the name before the number.
func numberedListsOf(object *tree.Node) map[string]numberedItems {
	lists := map[string]numberedItems{}
	for _, member := range object.Children {
		at := itemNumber.FindStringIndex(member.Name)
		// Only scalars count, and their kinds are below tree.KindList.
		if at == nil || member.Kind >= tree.KindList {
			continue
		}
		prefix := member.Name[:at[0]]
		number, _ := strconv.Atoi(strings.Trim(member.Name[at[0]:at[1]], "[]._")) // It has at most nine digits.
		if lists[prefix] == nil {
			lists[prefix] = numberedItems{}
		}
		if lists[prefix][number] == nil {
			lists[prefix][number] = &tree.Node{Kind: tree.KindObject}
		}
		item := lists[prefix][number]
		item.Children = append(item.Children, &tree.Node{
			Kind: member.Kind,
			Name: member.Name[at[1]:],
			Text: member.Text,
			Tag:  member.Tag,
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

func (n numberedItems) list() *tree.Node {
	list := &tree.Node{Kind: tree.KindList}
	for _, number := range slices.Sorted(maps.Keys(n)) {
		list.Children = append(list.Children, n[number])
	}
	return list
}
