//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"
)

// A pageSection is a generated part of results.md. It is named after the command that measures it.
type pageSection string

const (
	faultsSection pageSection = "make bench-gray"
	scenesSection pageSection = "make bench-overload"
)

func (s pageSection) begin() string { return "<!-- " + string(s) + ": begin -->" }
func (s pageSection) end() string   { return "<!-- " + string(s) + ": end -->" }

// read returns the page's text before, between and after the section's markers.
func (s pageSection) read(path string) (before, inside, after string, err error) {
	page, err := os.ReadFile(path)
	if err != nil {
		return "", "", "", err
	}
	before, rest, _ := strings.Cut(string(page), s.begin())
	inside, after, found := strings.Cut(rest, s.end())
	if !found {
		err = fmt.Errorf("%s has no place for the results; add the lines %s and %s", path, s.begin(), s.end())
	}
	return before, inside, after, err
}

// write puts the summary between the section's markers.
func (s pageSection) write(path, summary string) error {
	before, _, after, err := s.read(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(before+s.begin()+"\n\n"+summary+"\n"+s.end()+after), 0o644)
}
