package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// slowAnswer is a standard input that runs a function before it answers yes.
type slowAnswer struct {
	meanwhile func()
	answer    io.Reader
}

func (s *slowAnswer) Read(into []byte) (int, error) {
	if s.meanwhile != nil {
		s.meanwhile()
		s.meanwhile = nil
	}
	return s.answer.Read(into)
}

func TestARollbackUndoesNothingThatWasNotShown(t *testing.T) {
	real := startNode(t)
	c, err := client.New(client.Options{Endpoints: []string{real}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	write := func(key, value string) {
		if _, err := c.Put(t.Context(), "pay", key, []byte(value), client.PutOptions{}); err != nil {
			t.Error(err)
		}
	}
	write("db/url", "first")
	write("db/url", "second")
	var complaints bytes.Buffer
	p := command.Program{
		Name: "conclave", Getenv: environment(real), Stdout: io.Discard, Stderr: &complaints,
		Stdin: &slowAnswer{func() { write("db/user", "somebody else's") }, strings.NewReader("yes\n")},
	}
	if status := run(t.Context(), p, []string{"rollback", "pay", "--to", "1", "--prefix", "db/"}); status != exitChanged ||
		!strings.Contains(complaints.String(), `"db/user" has changed since it was shown`) {
		t.Errorf("status %d with %s, want %d and the key", status, complaints.String(), exitChanged)
	}
	for key, want := range map[string]string{"db/url": "second", "db/user": "somebody else's"} {
		if entry, err := c.Get(t.Context(), "pay", key, client.ReadOptions{}); err != nil || string(entry.Value) != want {
			t.Errorf("%s: %+v, %v, want %q", key, entry, err, want)
		}
	}
}

func TestARollbackThatChangesNothingSaysSo(t *testing.T) {
	var out, output bytes.Buffer
	p := command.Program{
		Name:   "conclave",
		Getenv: environment(startNode(t)),
		Stdin:  strings.NewReader(""),
		Stdout: &out,
		Stderr: &output,
	}
	if status := run(t.Context(), p, []string{"put", "pay", "k", "--value", "v"}); status != 0 {
		t.Fatalf("status %d with %s", status, output.String())
	}
	out.Reset()
	status := run(t.Context(), p, []string{"rollback", "misspelt", "--to", "1", "--yes"})
	if status != 0 || out.String() != "1\n" || !strings.Contains(output.String(), "nothing differs from revision 1") {
		t.Errorf("status %d with %q and %q, want the revision, and that nothing differs",
			status, out.String(), output.String())
	}
}
