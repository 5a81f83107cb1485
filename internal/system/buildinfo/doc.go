// Package buildinfo determines a program's version.
//
// It promises that a version set by the linker wins over Go's build information.
//
// It never runs git or reads a file.
//
// The main package of each program calls it once.
package buildinfo
