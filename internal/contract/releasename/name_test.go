package releasename_test

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
)

func TestChannelOf(t *testing.T) {
	for name, want := range map[string]string{
		releasename.Plain("prod", 42):              "prod",
		releasename.WithSuffix("prod", 42):         "prod",
		releasename.WithSuffix("eu.prod-r42", 42):  "eu.prod-r42",
		releasename.Plain("prod-r42.0123abcd", 42): "prod-r42.0123abcd",
		releasename.WithSuffix("prod", 420):        "",
		"prod-r42.final":                           "",
		"prod-r42.2":                               "",
		"prod-r42.0123abcd.0123abcd":               "",
		"v42":                                      "",
	} {
		if got := releasename.ChannelOf(name, 42); got != want {
			t.Errorf("ChannelOf(%q, 42) = %q, want %q", name, got, want)
		}
	}
}
