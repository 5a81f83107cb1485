package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"
)

func TestPrefixThatIsAKeyWarnsOfSiblings(t *testing.T) {
	const warning = `also matches "db/url_replica"`
	g := newAPIFixture(t)
	g.save("schema", "{}")
	at := strings.TrimSpace(g.want("put pay db/url --value 1 --type application/json", "", 0, "").out)
	if got := g.want("rollback pay --prefix db/url --dry-run --to "+at, "", 0, ""); strings.Contains(got.err, "warning") {
		t.Errorf("a key without siblings got %s", got.err)
	}
	g.want("put pay db/url_replica --value 2 --type application/json", "", 0, "")
	for _, line := range []string{
		"list pay", "export pay", "diff pay --from " + at, "release make pay v1", "watch pay --count 1 --from " + at,
	} {
		g.want(line+" --prefix db/url", "", 0, warning)
	}
	g.want("schema put pay db/url schema", "", 0, warning)
	g.want("delete pay db/url", "", 0, "")
	g.want("rollback pay --prefix db/url --yes --to "+at, "", 0, warning)
}

func TestAgentWarnsOfSiblings(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay app/k --value 1", "", 0, "")
	warnings := &lineWaiter{want: `did you mean "app/"`, seen: make(chan struct{})}
	p := g.program("", t.Output(), io.MultiWriter(t.Output(), warnings))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	done := make(chan int)
	go func() { done <- run(ctx, p, words("agent pay --prefix app --to out.json")) }()
	select {
	case <-warnings.seen:
	case <-ctx.Done():
		t.Error("no warning")
	}
	cancel()
	<-done
}

// lineWaiter closes seen when a write contains want.
type lineWaiter struct {
	want string
	seen chan struct{}
}

func (w *lineWaiter) Write(p []byte) (int, error) {
	if strings.Contains(string(p), w.want) {
		close(w.seen)
	}
	return len(p), nil
}
