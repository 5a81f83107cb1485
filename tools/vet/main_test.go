package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestVetJudgesTheFilesOfTheTargetPlatform(t *testing.T) {
	const (
		linuxOnly    = "package p\nimport \"syscall\"\nvar _ = syscall.EpollWait\n"
		darwinOnly   = "package p\nimport \"syscall\"\nvar _ = syscall.Kqueue\n"
		assignsSelf  = "package p\nfunc f(n int) { n = n }\n"
		unusedImport = "package p\nimport \"syscall\"\n"
	)
	for _, c := range []struct{ name, file, source, want string }{
		{"a call of macOS", "p.go", darwinOnly, ""},
		{"a call of Linux in a file for Linux", "p_linux.go", linuxOnly, ""},
		{"a call of Linux", "p.go", linuxOnly, "have errors"},
		{"a call of Linux in a test", "p_test.go", "package p\nvar _ = onLinux\n", "have errors"},
		{"an unused import", "p_darwin.go", unusedImport, "have errors"},
		{"a finding of an analyzer", "p_darwin.go", assignsSelf, "analyzers reported"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv("GOOS", "darwin")
			for name, content := range map[string]string{
				"go.mod":        "module p\ngo 1.26\n",
				"doc.go":        "package p\n",
				"only_linux.go": "package p\nconst onLinux = true\n",
				c.file:          c.source,
			} {
				if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			err := run([]string{"./..."})
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got the error %v, want %q", err, c.want)
			}
		})
	}
}
