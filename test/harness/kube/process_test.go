package main

import (
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

func TestADaemonInheritsOnlyTheStandardStreams(t *testing.T) {
	extra, err := syscall.Dup(syscall.Stdout) // as a shell's 3>&1 does
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(extra) })
	isInherited := func() bool {
		return exec.CommandContext(t.Context(), "test", "-L", "/proc/self/fd/"+strconv.Itoa(extra)).Run() == nil
	}
	if !isInherited() {
		t.Fatal("the test's file isn't inherited to begin with")
	}
	if err := closeInheritedFilesOnExec(); err != nil {
		t.Fatal(err)
	}
	if isInherited() {
		t.Error("a program still inherits the file")
	}
}
