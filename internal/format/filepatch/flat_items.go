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

// checkGaps refuses a patch that leaves a new gap in a list. Indexes that didn't start at 0 are names, as in
// codes[404].
func checkGaps(before, after []*statement) error {
	had := itemSet(before)
	has := itemSet(after)
	for _, s := range after {
		for _, item := range itemsIn(s) {
			previous := item.withIndex(item.index - 1)
			isList := had[item.withIndex(0)]
			hasGap := item.index > 0 && !has[previous]
			hadGap := had[item] && !had[previous]
			if isList && hasGap && !hadGap {
				return fmt.Errorf("the list %q would lack its item %d; send the list with all its items",
					item.list, previous.index)
			}
		}
	}
	return nil
}
