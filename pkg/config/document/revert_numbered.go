package document

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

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
func (f fieldRevert) checkNumberedItems(path string, v versions[*node], result *node) error {
	if f.numbers == maxNumbersInName {
		return nil
	}
	inner := fieldRevert{numbers: f.numbers + 1}
	then, made, now := numberedListsOf(v.then), numberedListsOf(v.made), numberedListsOf(v.now)
	reverted := numberedListsOf(result)
	for _, prefix := range slices.Sorted(maps.Keys(now)) {
		if !made[prefix].counts() || !now[prefix].counts() { // The numbers are names, as in ERROR_404_PAGE.
			continue
		}
		name := strings.TrimSuffix(memberPath(path, prefix), ".")
		want, err := inner.value(name, versions[*node]{then[prefix].list(), made[prefix].list(), now[prefix].list()})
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
