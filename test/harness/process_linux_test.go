package harness

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func TestStartKillsChildrenWhenTestEnds(t *testing.T) {
	// The shell and its child inherit the pipe, so it closes when both are gone.
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	t.Run("a test that leaves them running", func(t *testing.T) {
		cmd := exec.Command("sh", "-c", "sleep 120 & echo started; wait")
		cmd.ExtraFiles = []*os.File{writer}
		p := Start(t, cmd)
		Until(t, "the child starts", func() bool { return strings.Contains(p.Output(), "started") })
	})
	writer.Close()
	if err := reader.SetDeadline(time.Now().Add(Timeout)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(reader); err != nil {
		t.Errorf("a process outlived its test: %v", err)
	}
}
