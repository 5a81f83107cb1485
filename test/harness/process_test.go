package harness

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLogTail(t *testing.T) {
	for name, test := range map[string]struct{ log, want string }{
		"a short log": {"one\ntwo\n", "one\ntwo"},
		"a long log": {
			"old\nold\n" + strings.Repeat("new\n", 40),
			"(2 lines before)" + strings.Repeat("\nnew", 40),
		},
		"a crash": {
			"started\npanic: bug\n" + strings.Repeat("goroutine\n", 100),
			"started\npanic: bug" + strings.Repeat("\ngoroutine", 19),
		},
	} {
		t.Run(name, func(t *testing.T) {
			log := filepath.Join(t.TempDir(), "log")
			if err := os.WriteFile(log, []byte(test.log), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := LogTail(log); got != test.want {
				t.Errorf("LogTail(%q) = %q, want %q", test.log, got, test.want)
			}
		})
	}
}
