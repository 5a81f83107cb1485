// Package layered says which layer is the base, which file an overlay overrides, and which changes to such files are
// harmful or deserve a warning. A node refuses the changes that HarmFinder finds, and conclave check predicts that.
//
// An overlay overrides its namesake in an earlier layer, and a render merges the two. An overlay may instead be named
// for its layer, as production/appsettings.Production.json is. It then forms a pair with base/appsettings.json. No
// render merges a pair unless the reader names both files, because the program's framework does that. But whatever
// compares, promotes, previews or checks files must know the pair.
//
// Nodes, the command line and the operator use this package, and the console asks a node. It never changes a render's
// bytes.
package layered
