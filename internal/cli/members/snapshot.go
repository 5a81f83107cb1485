package members

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

func snapshotCommand(c *AdminClient) *cobra.Command {
	return &cobra.Command{
		Use:     "snapshot",
		Short:   "Take a snapshot on each node in --ops, so that it can compact its log",
		Example: "  conclave members snapshot --ops http://cfg-0:8402",
		RunE:    runE(c, runSnapshot, nil),
	}
}

func runSnapshot(ctx context.Context, c *AdminClient, _ *struct{}) error {
	// Ask in parallel, so that an unresponsive node doesn't use up the other nodes' time.
	snapshots, failures := make([]*admin.Snapshot, len(c.Ops)), make([]error, len(c.Ops))
	var requests sync.WaitGroup
	for i, url := range c.Ops {
		requests.Go(func() { snapshots[i], failures[i] = c.Node(url).Snapshot(ctx) })
	}
	requests.Wait()
	for i, url := range c.Ops {
		snapshot, err := snapshots[i], failures[i]
		if err != nil {
			continue
		}
		if c.Output != command.OutputText {
			err = c.Encode(snapshot)
		} else {
			_, err = fmt.Fprintf(c.Stdout, "%s holds a snapshot at index %d\n", url, snapshot.Index)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(failures...)
}
