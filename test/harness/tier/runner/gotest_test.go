package main

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func TestWithParallelismKeepsTheUsersChoice(t *testing.T) {
	for _, test := range []struct{ goFlags, flags, want string }{
		{"-trimpath", "-two-per-core -short", fmt.Sprint("-short -p=", 2*runtime.GOMAXPROCS(0))},
		{"-trimpath -p=1", "-two-per-core -short", "-short"},
		{"-trimpath", "-short", "-short"},
	} {
		t.Setenv("GOFLAGS", test.goFlags)
		if got := strings.Join(withParallelism(strings.Fields(test.flags)), " "); got != test.want {
			t.Errorf("with GOFLAGS=%s, withParallelism(%s) = %s, want %s", test.goFlags, test.flags, got, test.want)
		}
	}
}
