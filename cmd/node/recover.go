package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/node"
)

// recoverSettings are the flags of a recovery.
type recoverSettings struct {
	options node.RecoverOptions
	log     logSettings
}

func newRecoverCommand() *cobra.Command {
	var s recoverSettings
	c := &cobra.Command{
		Use:   "recover",
		Short: "Form a new cluster from one survivor after a permanent loss of quorum",
		Long: `Form a new one-member cluster from a survivor's log, after a majority of the voters
is permanently lost. Then add members as usual.

Acknowledged writes that are not in this member's log are lost, so restore the other
members instead if you can. Among several survivors, recover the one with the highest
last term, then the highest last index, and wipe the others.

The revision jumps far ahead, so a lost revision is never reused for another value.

Stop the node first. Without --cluster-id, the command only reports on the directory.
It opens it as a start does: it counts a start and sets an unusable log aside.
A recovery keeps the old files in before-recovery-... inside the data directory, which
needs space for both copies. Repeating the same command changes nothing.`,
		Example: `  node recover --data-dir /var/lib/a
  node recover --data-dir /var/lib/a --cluster-id 5f1c... --confirm /var/lib/a --accept-data-loss`,
		Args:          noArguments,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE:          func(c *cobra.Command, _ []string) error { return s.run(c) },
	}
	f, o := c.Flags(), &s.options
	f.StringVar(&o.DataDir, "data-dir", "", "data directory of the survivor (required)")
	f.StringVar(&o.EncryptionKeyFile, "encryption-key-file", "", "file with the keys of an encrypted data directory")
	f.StringVar(&o.ClusterID, "cluster-id", "", "ID of the new cluster: 32 hexadecimal digits, different from the old ID")
	f.StringVar(&o.Address, "address", "", "host:port at which other nodes reach the survivor (default: as before)")
	f.StringVar(&o.Confirm, "confirm", "", "repeat the data directory to confirm")
	f.BoolVar(&o.AcceptDataLoss, "accept-data-loss", false, "accept the loss of writes that this member lacks")
	s.log.addFlags(c)
	s.log.level = "warn"
	f.Lookup("log-level").DefValue = "warn"
	return c
}

// run recovers the data directory and prints the next steps. Without --cluster-id, it only prints the plan.
func (s *recoverSettings) run(c *cobra.Command) error {
	o := &s.options
	logger, err := s.log.logger(c.ErrOrStderr())
	if err != nil {
		return err
	}
	o.Logger = logger
	if o.ClusterID == "" {
		if o.Confirm != "" || o.AcceptDataLoss {
			return errors.New("cluster-id: is required to recover")
		}
		return s.printPlan(c.OutOrStdout())
	}
	if err := node.Recover(c.Context(), *o); err != nil {
		return err
	}
	// Read the directory again, to get the new member ID.
	plan, err := node.PlanRecovery(*o)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), `%s is now member %s, alone in cluster %s.
Start it without --cluster-id or with the new one. Then, for each other node:
  1. Empty its data directory.
  2. Start it with --initial-state existing --cluster-id %s
     and, unless --initial-peers names it, --address. Keep these flags for later starts.
  3. Add it: conclave members add --node URL --promote
`, plan.Name, plan.MemberID, plan.ClusterID, plan.ClusterID)
	return err
}

// printPlan prints the data that a recovery would keep and lose, and the command that performs it.
func (s *recoverSettings) printPlan(out io.Writer) error {
	plan, err := node.PlanRecovery(s.options)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, `Data directory %s
  node %s, member %s of cluster %s
  last entry %d of term %d, known to be committed up to %d
`, s.options.DataDir, plan.Name, plan.MemberID, plan.ClusterID, plan.LastIndex, plan.LastTerm, plan.CommitIndex)
	if plan.Parked {
		fmt.Fprintln(out, "  ITS STATE DIFFERED from the other members': its data may be wrong")
	}
	if plan.MissingIndex != 0 {
		fmt.Fprintf(out, "  ITS DISK HAS LOST entries that it had acknowledged: up to entry %d of term %d\n",
			plan.MissingIndex, plan.MissingTerm)
	}
	fmt.Fprintf(out, `
A recovery keeps all entries up to %d, committed or not. It loses
  everything acknowledged after entry %d
`, plan.LastIndex, plan.LastIndex)
	for _, m := range plan.Gone {
		fmt.Fprintf(out, "  %s, member %s at %s: it can rejoin only with an empty data directory\n", m.Name, m.ID, m.Address)
	}
	_, err = fmt.Fprintf(out, `
Nothing was recovered. If the members above are lost for good, and no other survivor has a
higher last term or, in the same term, a higher last entry:

  node recover --data-dir %s --cluster-id %s \
       --confirm %s --accept-data-loss
`, s.options.DataDir, node.NewClusterID(), s.options.DataDir)
	return err
}
