package releasename

import "testing"

func TestOwnersIsOrphan(t *testing.T) {
	var owners Owners
	owners.Add("live", "app/", "pr-2-r7")
	for _, c := range []struct {
		release, prefix string
		want            bool
	}{
		{"pr-1-r7", "app/", true},
		{"pr-1-r7.0123abcd", "app/", true},
		{"live-r7", "old/", true},
		{"live-r7", "app/", false},
		{"pr-2-r7", "app/", false}, // live uses it.
		{"pr-1-r8", "app/", false}, // A person chose the name, because the revision differs.
		{"v1", "app/", false},
	} {
		if got := owners.IsOrphan(c.release, c.prefix, 7); got != c.want {
			t.Errorf("IsOrphan(%q, %q, 7) = %t, want %t", c.release, c.prefix, got, c.want)
		}
	}
}

func TestGuessChannel(t *testing.T) {
	for name, want := range map[string]string{
		"live-r42": "live", "eu-r1-r42.9f3c01ab": "eu-r1", "v42": "", "v1-rc1": "", "live-r042": "", "": "",
	} {
		if got := GuessChannel(name); got != want {
			t.Errorf("GuessChannel(%q) = %q, want %q", name, got, want)
		}
	}
}
