// Package threeway merges three versions of a text, to take one change out of a file and keep later
// ones. It parses no format: package document checks each result against the fields it must have.
//
// # Files
//
//	versions    the three inputs
//	diff        the edits between two texts
//	lines       the merge of texts without fields, and its conflicts
//	strategies  candidate merges of texts with fields
package threeway
