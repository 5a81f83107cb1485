// Package listmatch finds the items that correspond in two versions of a list.
//
// It takes O(n log n) time, and its result depends only on its arguments. It reads no format: the caller describes
// each item. The diff command uses it to compare lists by item, and filepatch to keep the text of unchanged items.
// Reverts match items in their own way, and share only InOrder.
package listmatch
