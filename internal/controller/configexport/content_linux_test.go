package configexport

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestVariableLimitEqualsThatOfExecve(t *testing.T) {
	if os.Getpagesize() != 4096 {
		tier.Missing(t, "the limit is 32 pages, and exports assume the smallest page size")
	}
	for size, fits := range map[int]bool{maxVariableBytes: true, maxVariableBytes + 1: false} {
		value := strings.Repeat("x", size-len("A="))
		program := exec.CommandContext(t.Context(), "true")
		program.Env = []string{"A=" + value}
		_, message := variablesOf([]byte("A='" + value + "'\n"))
		if err := program.Run(); (err == nil) != fits || (message == nil) != fits {
			t.Errorf("%d bytes: execve returns %v, but the export reports %v; want both or neither to fail", size, err, message)
		}
	}
}
