package cli

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness"
)

// soloCluster is a single-node cluster whose clock advances one second per command.
type soloCluster struct{ *harness.Solo }

// newSoloCluster returns a cluster with a new store, whose first entry sets the feature level as a node's does.
func newSoloCluster(t testing.TB) *soloCluster {
	solo := &harness.Solo{State: config.NewState(), Stamp: func(index uint64) config.Stamp {
		return config.Stamp{TimeMillis: 1_750_000_000_000 + 1000*(index-1), ElapsedMillis: 1000}
	}}
	first, err := (&config.FirstLevel{Level: config.FeatureLevel}).Encode()
	if err == nil {
		_, err = solo.Propose(t.Context(), first, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	return &soloCluster{solo}
}

func (l *soloCluster) Cluster(context.Context) (httpapi.ClusterStatus, error) {
	return httpapi.ClusterStatus{Cluster: client.Cluster{
		ClusterID: "c1", Name: "node-0", Version: "1.2.3", Ready: true,
		Leader: "node-0", Term: 7, CommitIndex: 9, AppliedIndex: 9,
		Members: []client.Member{{MemberID: "000000000000000a", Name: "node-0", Role: "Voter"}},
	}}, nil
}

func (l *soloCluster) disks(context.Context, uint64) ([]httpapi.PurgedDisk, error) {
	return []httpapi.PurgedDisk{{Name: "node-0", State: httpapi.DiskRewritten}}, nil
}

// startNode serves the client API over an unreplicated store, and returns its URL.
func startNode(t *testing.T) string {
	t.Helper()
	alone := newSoloCluster(t)
	store, err := config.NewStore(alone.State, alone, config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = store.Run(ctx) }) // it only ends with ctx
	handler, err := httpapi.New(httpapi.Options{Store: store, Cluster: alone, Disks: alone.disks})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(handler)
	t.Cleanup(func() {
		server.Close()
		cancel()
		running.Wait()
	})
	return server.URL
}

// story holds the state of one scripted scenario in testdata/stories.
type story struct {
	t   *testing.T
	url string
	env map[string]string
	// now is the clock, which moves by tick each time that it is read.
	now  time.Time
	tick time.Duration
}

// TestStories runs the command lines in testdata/stories against a real handler. It compares standard output,
// standard error (prefixed with "! ") and any nonzero exit status with the files. -rewrite updates the files.
func TestStories(t *testing.T) {
	datadriven.Walk(t, filepath.Join("testdata", "stories"), func(t *testing.T, file string) {
		if full, err := filepath.Abs(file); err != nil {
			t.Fatal(err)
		} else {
			file = full
		}
		t.Chdir(t.TempDir())
		t.Setenv("TMPDIR", t.TempDir())
		s := &story{t: t, url: startNode(t), env: map[string]string{}}
		datadriven.RunTest(t, file, s.step)
	})
}

// step executes one block of a scenario.
func (s *story) step(t *testing.T, d *datadriven.TestData) string {
	switch d.Cmd {
	case "run": // a command line, and what it reads on the lines below
		line, in, _ := strings.Cut(d.Input, "\n")
		return s.run(line, in)
	case "file": // name=NAME: a file with this content
		var name string
		d.ScanArgs(t, "name", &name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(d.Input+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		return ""
	case "files": // in=DIR: the files below a directory
		var dir string
		d.ScanArgs(t, "in", &dir)
		return files(t, dir)
	case "set": // NAME=VALUE: a variable of the environment
		for _, a := range d.CmdArgs {
			s.env[a.Key] = strings.Join(a.Vals, ",")
		}
		return ""
	case "clock": // the time between two looks at the clock
		var err error
		if s.tick, err = time.ParseDuration(strings.TrimSpace(d.Input)); err != nil {
			t.Fatal(err)
		}
		return ""
	}
	t.Fatalf("%s: unknown step %s", d.Pos, d.Cmd)
	return ""
}

// run runs one command line, and returns its transcript.
func (s *story) run(line, in string) string {
	if in != "" {
		in += "\n"
	}
	var out, err bytes.Buffer
	p := command.Program{
		Name: "conclave", Stdin: strings.NewReader(in), Stdout: &out, Stderr: &err,
		Getenv: func(name string) string {
			if name == "CONCLAVE_ENDPOINT" {
				return s.url
			}
			return s.env[name]
		},
		Now: func() time.Time { s.now = s.now.Add(s.tick); return s.now },
	}
	args := words(line)
	if len(args) == 0 || args[0] != "conclave" {
		s.t.Fatalf("%q calls another program", line)
	}
	status := run(s.t.Context(), p, args[1:])
	text := out.String()
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "(no newline)\n"
	}
	for complaint := range strings.Lines(err.String()) {
		text += "! " + complaint
	}
	if status != exitOK {
		text += fmt.Sprintf("status %d\n", status)
	}
	text = scratch.ReplaceAllString(text, "SCRATCH")
	return strings.ReplaceAll(text, s.url, "ENDPOINT")
}

// scratch is a directory that the command line has made for a file to edit.
var scratch = regexp.MustCompile(`[^ ]*/conclave-edit-[0-9]+`)

// words splits a line as a shell does, with single quotes only.
func words(line string) (list []string) {
	quoted, toComplete := false, false
	var word strings.Builder
	for _, r := range line + " " {
		switch {
		case r == '\'':
			quoted, toComplete = !quoted, true
		case r == ' ' && !quoted:
			if toComplete {
				list = append(list, word.String())
				word.Reset()
			}
			toComplete = false
		default:
			word.WriteRune(r)
			toComplete = true
		}
	}
	return list
}

// files shows the files below a directory, name by name.
func files(t *testing.T, dir string) string {
	t.Helper()
	var text strings.Builder
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		fmt.Fprintf(&text, "%s: %q\n", name, content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return text.String()
}
