package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	goclient "github.com/conclave-dev/conclave/pkg/client"
)

// This file has a constructor of features for each interface.

// featureTimeout limits one feature.
const featureTimeout = 5 * time.Minute

// featureRun is the state that the features of one input share.
type featureRun struct {
	// cli is the conclave program. dir has the input, and gets the agents' output.
	cli, dir string
	http     *httpClient
	store    *goclient.Client
	agents   map[string]*server
}

func (r *featureRun) close() {
	for _, agent := range r.agents {
		agent.kill()
	}
	r.http.close()
}

// commandRow runs a command in the input's directory, and expects its success.
func commandRow(title, line string) feature { return exitRow(title, line, 0, "") }

// refusalRow expects a rejection that names a cause. A usage error has the same exit status.
func refusalRow(title, line, cause string) feature { return exitRow(title, line, 2, cause) }

// exitRow runs a command, and expects an exit status and a text in its output.
func exitRow(title, line string, status int, text string) feature {
	return feature{"command", title, func(ctx context.Context, r *featureRun) (usage, error) {
		args := append(strings.Fields(line), "--endpoint", r.http.base, "--timeout", featureTimeout.String())
		cmd := exec.CommandContext(ctx, r.cli, args...)
		var problems bytes.Buffer
		cmd.Dir, cmd.Stderr = r.dir, &problems
		if text != "" {
			cmd.Stdout = &problems
		}
		cmd.Env = []string{} // without the user's CONCLAVE_ variables
		// A child's peak starts at the peak of its parent.
		debug.FreeOSMemory()
		if err := thisProcess().resetPeak(); err != nil {
			return usage{}, err
		}
		if err := cmd.Run(); cmd.ProcessState.ExitCode() != status || !strings.Contains(problems.String(), text) {
			return usage{}, errors.Join(fmt.Errorf("want exit status %d and %q: %.500s", status, text, &problems), err)
		}
		state := cmd.ProcessState
		return usage{state.UserTime() + state.SystemTime(), state.SysUsage().(*syscall.Rusage).Maxrss << 10}, nil
	}}
}

// httpRow sends a request, and expects a status. line is a method and a target. body is JSON, "", or @ and the path
// of an input file.
func httpRow(title, line, body string, status int) feature {
	method, target, _ := strings.Cut(line, " ")
	return feature{"HTTP", title, func(ctx context.Context, r *featureRun) (usage, error) {
		data := []byte(body)
		if name, isFile := strings.CutPrefix(body, "@"); isFile {
			var err error
			if data, err = os.ReadFile(filepath.Join(r.dir, name)); err != nil {
				return usage{}, err
			}
		}
		return usageOf(thisProcess(), func() error {
			_, err := r.http.do(ctx, method, r.http.base+target, "application/json", data, "")
			if r.http.status != status {
				return errors.Join(fmt.Errorf("got status %d, want %d", r.http.status, status), err)
			}
			return nil
		})
	}}
}

// consoleRow sends a request with which the console fills a view.
func consoleRow(title, line, body string) feature {
	return feature{"console", title, httpRow(title, line, body, http.StatusOK).run}
}

func goRow(title string, call func(context.Context, *goclient.Client) error) feature {
	return feature{"Go client", title, func(ctx context.Context, r *featureRun) (usage, error) {
		return usageOf(thisProcess(), func() error { return call(ctx, r.store) })
	}}
}

// agentRow starts an agent with a reader's name, and waits for a file. In flags, $DIR is the input's directory.
func agentRow(title, name, flags, file string) feature {
	return feature{"agent", title, func(ctx context.Context, r *featureRun) (usage, error) {
		agent := &server{name: name, path: r.cli, log: filepath.Join(r.dir, name+".log")}
		agent.args = []string{"agent", namespace, "--endpoint", r.http.base, "--reader", name}
		for flag := range strings.FieldsSeq(flags) {
			agent.args = append(agent.args, strings.Replace(flag, "$DIR", r.dir, 1))
		}
		if err := agent.start(); err != nil {
			return usage{}, err
		}
		r.agents[name] = agent
		return usageOf(agent, func() error { return r.awaitAgent(ctx, name, 0, file, "") })
	}}
}

// agentUpdateRow changes a key, and waits until the file of a running agent has the new value.
func agentUpdateRow(title, name, key, file string) feature {
	const pool = "12345"
	return feature{"agent", title, func(ctx context.Context, r *featureRun) (usage, error) {
		return usageOf(r.agents[name], func() error {
			options := goclient.PutOptions{Type: "application/yaml"}
			revision, err := r.store.Put(ctx, namespace, key, []byte("db: {pool: "+pool+"}"), options)
			if err != nil {
				return err
			}
			return r.awaitAgent(ctx, name, revision, file, pool)
		})
	}}
}

// awaitAgent waits until an agent reports that it has accepted a revision. Its file must then contain a text.
func (r *featureRun) awaitAgent(ctx context.Context, name string, revision uint64, file, text string) error {
	hasAccepted := func(reader goclient.Reader) bool {
		return reader.Name == name && reader.State == goclient.ReaderAccepted && reader.Revision >= revision
	}
	err := await(ctx, featureTimeout, "agent "+name, func(ctx context.Context) error {
		time.Sleep(200 * time.Millisecond) // Each request adds to the member's CPU time.
		page, err := r.store.Readers(ctx, namespace, goclient.ReadersOptions{})
		if err == nil && !slices.ContainsFunc(page.Readers, hasAccepted) {
			log, _ := os.ReadFile(r.agents[name].log)
			return fmt.Errorf("it hasn't accepted revision %d: %.500s", revision, log)
		}
		return err
	})
	if err != nil {
		return err
	}
	got, err := os.ReadFile(filepath.Join(r.dir, file))
	if err == nil && !bytes.Contains(got, []byte(text)) {
		return fmt.Errorf("%s lacks %q", file, text)
	}
	return err
}
