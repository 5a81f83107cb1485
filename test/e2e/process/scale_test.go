//go:build linux

package process

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// cpuTime returns the CPU time that the node's process has used.
func (n *node) cpuTime() time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.process().PID()))
	mustSucceed(n.t, err)
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}

// scaleRun measures the bulk commands on one store.
type scaleRun struct {
	*cluster
	keys int
	// allocated is the bytes per key that the node allocated for each command.
	allocated map[string]float64
}

// The test compares the node's allocations, which don't depend on the machine's load.
func TestBulkCommandsScaleLinearly(t *testing.T) {
	tier.Long(t)
	sizes := []int{1000, 10_000}
	if tier.Full() {
		sizes = append(sizes, 100_000)
	}
	var smaller map[string]float64
	for _, keys := range sizes {
		run := &scaleRun{cluster: startCluster(t, 1), keys: keys, allocated: map[string]float64{}}
		run.commands()
		for name, bytes := range run.allocated {
			if smaller != nil && bytes > 3*smaller[name] {
				t.Errorf("%s allocates %.0f bytes per key with %d keys, and %.0f with a tenth of them",
					name, bytes, keys, smaller[name])
			}
		}
		smaller = run.allocated
		run.nodes[0].kill()
	}
}

func (r *scaleRun) commands() {
	write := func(value string) (revision uint64) {
		for t := range r.keys / 1000 {
			revision = r.callAsAdmin("POST /v1/txn",
				putAll(namespace, 1000, func(i int) string { return fmt.Sprintf("app/%d-%d", i, t) }, value)).revision
		}
		return revision
	}
	old, current := fmt.Sprint(write("old")), fmt.Sprint(write("new"))
	r.conclave("diff", "", r.keys, "diff", namespace, "--from", old)
	r.conclave("export", "", r.keys, "export", namespace)
	r.measure("search", func() (time.Duration, string) { return 0, r.search("NEW", r.keys) })
	r.measure("search without a match", func() (time.Duration, string) { return 0, r.search("absent", 0) })
	refusal := ""
	if r.keys > 10_000 {
		refusal = "10000"
	}
	r.conclave("release make", refusal, 0, "release", "make", namespace, "v1", "--prefix", "app/")
	r.conclave("rollback", refusal, 0, "rollback", namespace, "--prefix", "app/", "--to", old, "--yes")
	if refusal == "" {
		r.conclave("diff of one revision", "", r.keys, "diff", namespace, "--from", current)
		r.conclave("diff with a release", "", r.keys, "diff", namespace, "--from-release", "v1")
	}
	r.conclave("delete --prefix", "", 0, "delete", namespace, "--prefix", "app/", "--yes")
	r.search("app/", 0)
}

// measure runs a command and records its cost. The command returns the client's CPU time and a remark.
func (r *scaleRun) measure(name string, command func() (time.Duration, string)) {
	const metric = "go_memstats_alloc_bytes_total"
	n := r.nodes[0]
	bytes, cpu := n.metric(r.t, metric), n.cpuTime()
	clientCPU, remark := command()
	cpu = n.cpuTime() - cpu
	r.allocated[name] = (n.metric(r.t, metric) - bytes) / float64(r.keys)
	r.t.Logf("EVIDENCE scale: %s, %d keys: node %v CPU and %.0f bytes allocated per key, client %v CPU; %s",
		name, r.keys, cpu, r.allocated[name], clientCPU.Round(time.Millisecond), remark)
}

// conclave measures a command that must name at least so many keys. If refusal isn't
// empty, the command must fail with that text.
func (r *scaleRun) conclave(name, refusal string, named int, args ...string) {
	program, err := cliBinary()
	mustSucceed(r.t, err)
	r.measure(name, func() (time.Duration, string) {
		cmd := exec.CommandContext(r.t.Context(), program, append(args, "--timeout", waitTimeout.String())...)
		cmd.Env = []string{"CONCLAVE_ENDPOINT=http://" + r.nodes[0].http}
		var stderr strings.Builder // In one pipe, a progress line could split a key.
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		end := strings.TrimSpace(stderr.String()[max(0, stderr.Len()-400):])
		if (err != nil) != (refusal != "") || !strings.Contains(end, refusal) || strings.Count(string(out), "app/") < named {
			r.t.Errorf("conclave %v with %d keys: %v\n%s", args, r.keys, err, end)
		}
		if err == nil {
			end = "done"
		}
		return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), end
	})
}

// search reads all pages of a search, and requires a number of matches.
func (r *scaleRun) search(text string, want int) string {
	found, query := 0, url.Values{"search": {text}, "limit": {"1000"}}
	for pages := 1; ; pages++ {
		var page struct {
			Entries []struct{ Key string }
			Next    string
		}
		mustSucceed(r.t, json.Unmarshal([]byte(r.callAsAdmin("GET /v1/keys/"+namespace+"?"+query.Encode(), "").value), &page))
		found += len(page.Entries)
		if query.Set("cursor", page.Next); page.Next == "" {
			if found != want {
				r.t.Errorf("a search for %q found %d keys, want %d", text, found, want)
			}
			return fmt.Sprint(pages, " pages")
		}
	}
}
