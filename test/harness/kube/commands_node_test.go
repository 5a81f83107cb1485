package main

import (
	"strings"
	"testing"
)

func TestPrintEnvQuotesForTheShell(t *testing.T) {
	env := map[string]string{"A": "it's", "B": "plain"}
	var out strings.Builder
	if err := printEnv(&out, env, nil); err != nil {
		t.Fatal(err)
	}
	if want := "export A='it'\\''s'\nexport B='plain'\n"; out.String() != want {
		t.Errorf("printed %q, want %q", out.String(), want)
	}
	out.Reset()
	if err := printEnv(&out, env, []string{"A"}); err != nil || out.String() != "it's\n" {
		t.Errorf("printed %q, %v", out.String(), err)
	}
	if err := printEnv(&out, env, []string{"C"}); err == nil {
		t.Error("an unknown variable is accepted")
	}
}
