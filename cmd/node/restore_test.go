package main

import (
	"strings"
	"testing"
)

func TestRestoreOfADirectorySaysHowToFindAFile(t *testing.T) {
	c := newRestoreCommand()
	c.SetArgs([]string{t.TempDir(), "--name=a", "--address=127.0.0.1:1", "--memory-limit=off", "--data-dir", t.TempDir()})
	if err := c.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "conclave backup list") {
		t.Errorf("got %v", err)
	}
}
