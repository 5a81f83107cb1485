// Package textfile reads text files as editors, shells and other systems save them.
//
// Decode turns UTF-8, UTF-16 or UTF-32, with any line ends, into UTF-8 with LF.
// Check finds the mistakes that would keep a program from reading a JSON or YAML value.
// DiagnoseJSON and EachYAMLDocument find the line, the column and the cause of a syntax error, for all programs.
//
// It promises that every error and warning has a line and a cause.
//
// It never guesses a legacy code page, changes its input, or quotes text that may be a secret.
//
// The command line and cmd/node call it for the files that they parse, and package document for stored values.
//
// Parsed files are decoded, but values never are. A byte order mark in a value may be intended. Legacy code pages
// are refused, because a wrong guess changes text silently.
package textfile
