package main

import (
	"strings"
	"testing"
)

func TestMemoryLimitFlag(t *testing.T) {
	for text, want := range map[string]int64{
		"off": 0, "512Mi": 512 << 20, " 512 MiB": 512 << 20, "2GiB": 2 << 30, "536870912": 512 << 20,
	} {
		if got, err := memoryLimit(text); got != want || err != nil {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"512", "0", "512MB", "1.5Gi", "-1Gi", "Gi", "99999999999Gi"} {
		if _, err := memoryLimit(text); err == nil || !strings.Contains(err.Error(), "512MiB") {
			t.Errorf("%q: want an error with an example, got %v", text, err)
		}
	}
}
