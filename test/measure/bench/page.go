package main

import (
	"fmt"
	"os"
	"strings"
)

// A full run of the benchmarks replaces the text between these markers in results.md.
const (
	beginMarker = "<!-- make bench: begin -->"
	endMarker   = "<!-- make bench: end -->"
)

// readPage returns the text around the markers.
func readPage(path string) (before, after string, err error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", "", err
	}
	before, rest, _ := strings.Cut(string(raw), beginMarker)
	_, after, found := strings.Cut(rest, endMarker)
	if !found {
		return "", "", fmt.Errorf("%s has no place for the results; add the lines %s and %s", path, beginMarker, endMarker)
	}
	return before, after, nil
}

// save writes the table into the page.
func (r report) save(path string) error {
	before, after, err := readPage(path)
	if err != nil {
		return err
	}
	var table strings.Builder
	writeResults(&table, r.rows)
	return os.WriteFile(path, []byte(before+beginMarker+"\n\n"+r.heading()+table.String()+"\n"+endMarker+after), 0o644)
}
