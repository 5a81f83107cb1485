// Package arch checks the module's source against four sets of rules.
//
//   - Imports (picture.go, rules*.go): a folder imports only the folders that are drawn below it. Further rows
//     list the allowed libraries, and the bans that the picture doesn't imply, each with its reason. A package
//     without a row fails. TransitiveRules also limits indirect imports.
//   - Sizes (size.go): a function has at most 90 lines and a file 500, tests included. Generated files, named
//     zz_generated*, are exempt.
//   - Style (style.go): a line has at most 120 columns, and && inside || has parentheses.
//   - Layout (layout.go): each package has a doc.go and a specific name, so no "util".
//
// It reports all violations at once, with file and line, and ignores build constraints. It never
// changes or compiles a file. In nested modules it checks only sizes and style. Its tests also check the
// manual's links, and the files and tests that the manual names.
//
// `make arch` and `make check` run it. To loosen a rule, change its row.
package arch
