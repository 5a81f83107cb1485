// Package filepatch applies a JSON merge patch (RFC 7396) to a JSON, YAML, TOML, properties or dotenv file in place.
// It also compares two versions of such a file field by field, on the same tree.
//
// Apply rewrites only the text of the changed fields, so comments, order, quoting and line ends stay. It parses its
// result, and returns it only if it has exactly the patched fields. Its time grows linearly with the file and the
// patch.
//
// It never guesses which of several fields a name means, and quotes no value in an error or a warning.
//
// The patch command calls Apply. The diff command and a rollout's preview call Compare, and the ConfigChannel
// controller calls ChangedFields. A node calls CopyField and Values for the console.
//
// # Files
//
//	patch                the entry points of a patch
//	copy, values         the copy of a field into another file; the values of a render
//	bounds               the limits of that work on a node
//	compare*, spelling   the comparison of merged files, and of their fields
//	text                 line ends, offsets and edits
//	tree, nested         JSON, YAML and TOML as a tree with offsets; the fields that a patch means
//	editor, brackets     the edits that give such a tree new values
//	json, toml*, yaml*   parsing and writing each of those formats
//	flat*, dotenv        properties and dotenv
package filepatch
