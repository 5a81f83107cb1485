package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// nodeResult is the result of verifying one node.
type nodeResult struct {
	URL          string              `json:"url"`
	Verification *admin.Verification `json:"verification,omitempty"`
	Error        string              `json:"error,omitempty"`

	err error
	// status is the node's status before the verification.
	status nodeStatus
	// hashes are the hashes of the node's state at some log indexes. compare adds more as it polls.
	hashes []admin.StateHash
}

// comparison is the result of comparing the nodes' states.
type comparison struct {
	// Index is the highest log index that the most nodes share, or 0.
	Index uint64 `json:"index"`
	// Nodes is the number of nodes that reported a hash at Index.
	Nodes int `json:"nodes"`
	// Differ holds the indexes at which nodes hold different states.
	Differ []uint64 `json:"differ,omitempty"`
}

func verifyCommand(c *AdminClient) *cobra.Command {
	return &cobra.Command{
		Use:     "verify",
		Short:   "Check the log and latest snapshot of each node in --ops, and compare their states",
		Example: "  conclave members verify --ops http://cfg-0:8402,http://cfg-1:8402,http://cfg-2:8402",
		RunE:    runE(c, runVerify, nil),
	}
}

func runVerify(ctx context.Context, c *AdminClient, _ *struct{}) error {
	results := c.verifyAll(ctx)
	var statuses []nodeStatus
	var errs []error
	for _, node := range results {
		statuses = append(statuses, node.status)
		errs = append(errs, node.err)
	}
	// The hashes of two clusters mean nothing to each other. They are equal at the first indexes, where both stores
	// are empty, and a later difference is no divergence.
	var compared comparison
	if err := checkOneCluster(statuses); err != nil {
		errs = append(errs, err)
	} else {
		compared = c.compare(ctx, results)
	}
	if err := c.showResults(results, compared); err != nil {
		return err
	}
	switch {
	case len(compared.Differ) > 0:
		errs = append(errs, &DivergedError{compared.Differ})
	case len(results) > 1 && compared.Nodes == 0 && errors.Join(errs...) == nil:
		errs = append(errs, errNotCompared)
	}
	return errors.Join(errs...)
}

// errNotCompared reports that no state hashes could be compared.
var errNotCompared = errors.New("the states weren't compared: no two nodes reported the same index")

// DivergedError reports that members hold different states.
type DivergedError struct{ indexes []uint64 }

func (e *DivergedError) Error() string {
	return fmt.Sprintf("the nodes hold different states at index %d", e.indexes[0])
}

// verifyAll verifies the nodes in parallel.
func (c *AdminClient) verifyAll(ctx context.Context) []nodeResult {
	results := make([]nodeResult, len(c.Ops))
	var requests sync.WaitGroup
	for i, url := range c.Ops {
		requests.Go(func() {
			node := nodeResult{URL: url, status: c.statusBeforeVerify(ctx, url)}
			node.err = node.status.err
			if node.err == nil {
				node.Verification, node.err = node.status.client.Verify(ctx)
			}
			if node.err != nil {
				node.Error = node.err.Error()
			} else {
				node.hashes = node.Verification.StateHashes
			}
			results[i] = node
		})
	}
	requests.Wait()
	return results
}

// statusBeforeVerify returns a node's status, which names its cluster. A frozen node fails here after
// statusTimeout, instead of using up the command's timeout.
func (c *AdminClient) statusBeforeVerify(ctx context.Context, url string) nodeStatus {
	probe, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	node := nodeStatus{client: c.Node(url)}
	node.status, node.err = node.client.Status(probe)
	if errors.Is(node.err, context.DeadlineExceeded) && ctx.Err() == nil {
		node.err = fmt.Errorf("a node didn't respond within %v; check that it runs, or remove it from --ops", statusTimeout)
	}
	return node
}

// compareTries limits the polls for a shared index. Under write load, nodes are rarely at the same one.
const compareTries = 10

// compare compares the states at every log index that nodes have in common. It polls for more hashes until all
// nodes share an index, it finds a difference, or compareTries is reached.
func (c *AdminClient) compare(ctx context.Context, results []nodeResult) comparison {
	var result comparison
	for try := range compareTries {
		result = compareHashes(results)
		allCompared := len(results) < 2 || result.Nodes >= len(results)
		diverged := len(result.Differ) > 0
		isLastTry := try == compareTries-1
		if allCompared || diverged || isLastTry {
			break
		}
		select {
		case <-ctx.Done():
			return result
		case <-time.After(pollInterval):
		}
		for i := range results {
			if results[i].err != nil {
				continue
			}
			if status, err := c.Node(results[i].URL).Status(ctx); err == nil {
				results[i].hashes = append(results[i].hashes, status.StateHashes...)
			}
		}
	}
	return result
}

// compareHashes compares the nodes' state hashes. Two hashes are comparable if they have the same index and hash
// version.
func compareHashes(results []nodeResult) comparison {
	type hashReports struct {
		hash  string
		nodes map[int]bool
	}
	type hashKey struct {
		index   uint64
		version uint32
	}
	reports := map[hashKey]*hashReports{}
	var result comparison
	for i, node := range results {
		for _, h := range node.hashes {
			key := hashKey{index: h.Index, version: h.Version}
			report := reports[key]
			if report == nil {
				report = &hashReports{hash: h.Hash, nodes: map[int]bool{}}
				reports[key] = report
			}
			report.nodes[i] = true
			if report.hash != h.Hash && !slices.Contains(result.Differ, h.Index) {
				result.Differ = append(result.Differ, h.Index)
			}
			// Keep the index that the most nodes share, at least two. Of equally shared indexes, keep the
			// highest.
			sharedBy := len(report.nodes)
			isBetter := sharedBy > result.Nodes || (sharedBy == result.Nodes && h.Index > result.Index)
			if sharedBy > 1 && isBetter {
				result.Index = h.Index
				result.Nodes = sharedBy
			}
		}
	}
	slices.Sort(result.Differ)
	return result
}

// showResults prints a row for each node, then the comparison.
func (c *AdminClient) showResults(results []nodeResult, compared comparison) error {
	if c.Output != command.OutputText {
		return c.Encode(map[string]any{"nodes": results, "state": compared})
	}
	table := command.NewTable(c.Stdout) // Flush reports write errors.
	fmt.Fprintln(table, "NODE\tENTRIES\tLOG BYTES\tSNAPSHOT\tSNAPSHOT BYTES\tRESULT")
	for _, node := range results {
		if node.err != nil {
			fmt.Fprintf(table, "%s\t-\t-\t-\t-\tFAILED\n", node.URL)
			continue
		}
		verified := node.Verification
		fmt.Fprintf(table, "%s\t%d to %d\t%d\t%d\t%d\twhole, read in %d ms\n",
			node.URL, verified.FirstIndex, verified.LastIndex, verified.LogBytes,
			verified.SnapshotIndex, verified.SnapshotBytes, verified.TookMillis)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	text := "the same"
	switch {
	case len(results) < 2:
		return nil
	case len(compared.Differ) > 0:
		text = "DIFFERENT at " + strings.Trim(fmt.Sprint(compared.Differ), "[]")
	case compared.Nodes == 0:
		_, err := fmt.Fprintln(c.Stdout, "\nState: NOT COMPARED")
		return err
	}
	_, err := fmt.Fprintf(c.Stdout, "\nState: %s, compared on %d nodes up to index %d\n",
		text, compared.Nodes, compared.Index)
	return err
}
