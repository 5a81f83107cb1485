package filepatch

import (
	"fmt"
	"regexp"
	"strconv"
)

// This file keeps the lists of a properties file numbered without gaps, because Spring Boot refuses to bind a list
// that has one.

// itemIndex captures an index in a property's name, such as the 1 in hosts[1].port.
var itemIndex = regexp.MustCompile(`\[([0-9]{1,9})\]`)

// leadingIndex matches the rest of an item's name after its list's name, such as [1] or [1].port. It also
// matches [], because Spring Boot reads hosts[]=a,b as a list.
var leadingIndex = regexp.MustCompile(`^\[[0-9]*\]($|[.\[])`)

// listItem identifies an item of a list in one document.
type listItem struct {
	document int
	list     string
	index    int
}

func (i listItem) withIndex(index int) listItem { return listItem{i.document, i.list, index} }

// itemsIn returns the items that a statement belongs to, the outermost first.
func itemsIn(s *statement) (items []listItem) {
	if len(s.Name) > nameBytesMax {
		return nil
	}
	for _, match := range itemIndex.FindAllStringSubmatchIndex(s.Name, -1) {
		index, _ := strconv.Atoi(s.Name[match[2]:match[3]]) // Nine digits always fit.
		items = append(items, listItem{s.document, s.Name[:match[0]], index})
	}
	return items
}

func itemSet(statements []*statement) map[listItem]bool {
	set := map[listItem]bool{}
	for _, s := range statements {
		for _, item := range itemsIn(s) {
			set[item] = true
		}
	}
	return set
}

// followsGap reports whether a set lacks the item before this one.
func (i listItem) followsGap(set map[listItem]bool) bool {
	return i.index > 0 && !set[i.withIndex(i.index-1)]
}

// checkGaps refuses a patch that leaves a gap in a list. Indexes that had a gap before, or that have no 0, are
// names, as in codes[404].
func checkGaps(before, after []*statement) error {
	had := itemSet(before)
	has := itemSet(after)
	hadGap := map[listItem]bool{}
	for item := range had {
		if item.followsGap(had) {
			hadGap[item.withIndex(0)] = true
		}
	}
	for _, s := range after {
		for _, item := range itemsIn(s) {
			first := item.withIndex(0)
			isList := (had[first] || has[first]) && !hadGap[first]
			if isList && item.followsGap(has) {
				return fmt.Errorf("the list %q would lack its item %d; send the list with all its items",
					item.list, item.index-1)
			}
		}
	}
	return nil
}
