// Package revert undoes one revision of a file with a three-way merge, and keeps the later changes, comments and
// layout. No error quotes a value. document.Workspace.MergeRevert calls it.
//
// [Merge] computes the fields that the result must have, and then takes the first merge of the texts, from
// package threeway, that parses to those fields.
//
//	revert.go         the merge by fields or by lines
//	fields.go         the wanted fields, and their conflicts
//	list.go           the wanted items of a list
//	item_matching.go  which item of one version is which of another
//	numbered.go       the lists of flat files, whose items have a number in their names
package revert
