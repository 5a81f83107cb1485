package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// restorer brings keys from a backup into a running store.
type restorer struct {
	*backupEnv
	opts   *restoreOptions
	client *client.Client
	// changes are the differences, from the store to the backup.
	changes []client.Difference
	summary restoreSummary
}

// restoreSummary is the result of backup restore.
type restoreSummary struct {
	Written   int `json:"written"`
	Deleted   int `json:"deleted"`
	Unchanged int `json:"unchanged"`
	// Revision is the revision of the last write, or 0.
	Revision uint64 `json:"revision,omitempty"`
	DryRun   bool   `json:"dryRun,omitempty"`
}

type restoreOptions struct {
	namespace, prefix      string
	at                     restorePoint
	yes, keepExtra, dryRun bool
}

func restoreCommand(b *backupEnv) *cobra.Command {
	var opts restoreOptions
	cmd := &cobra.Command{
		Use:   "restore LOCATION NAMESPACE",
		Short: "Restore a namespace or prefix into a running store",
		Long: `Make the keys of a namespace or prefix equal to those in a backup. The command
shows the difference and asks first. It deletes keys that the backup lacks.

It uses ordinary writes, in transactions of up to 1,000 keys and 1 MiB. It stops if
another writer has changed one of those keys since the difference was read.
Schemas, settings and access rules stay as they are. To restore everything, use
"conclave backup bootstrap" or "node restore".`,
		Example: `  conclave backup restore backups/ pay --prefix db/ --at 2026-12-24T03:00:00Z
  conclave backup restore cfg.backup.gz pay --at 470 --yes`,
		RunE: command.RunE(b, runRestore, &opts, &b.location, &opts.namespace),
	}
	b.sourceFlags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&opts.prefix, "prefix", "", "only keys with this prefix")
	opts.at.Env = b.Env
	flags.Var(&opts.at, "at", "revision or time in the backup's history, such as 42, 10:30 or 1h (default: its last revision)")
	flags.BoolVar(&opts.keepExtra, "keep-extra", false, "keep keys that the backup lacks")
	flags.BoolVarP(&opts.yes, "yes", "y", false, "restore without asking")
	flags.BoolVar(&opts.dryRun, "dry-run", false, "show the difference and write nothing")
	command.RevealFlag(b.Env, cmd)
	return cmd
}

// runRestore loads the backup, compares it with the store, shows the differences, asks, and writes them.
func runRestore(ctx context.Context, b *backupEnv, opts *restoreOptions) error {
	r := &restorer{backupEnv: b, opts: opts, summary: restoreSummary{DryRun: opts.dryRun}}
	if err := command.CheckDeletePrefix(r.opts.prefix); err != nil && !r.opts.keepExtra {
		return fmt.Errorf("%w, or add --keep-extra", err)
	}
	if b.location == "-" && !r.opts.yes && !r.summary.DryRun {
		return errors.New("the backup takes standard input, so the command can't ask; pass --dry-run, then --yes")
	}
	loadCtx, end, err := r.openLocation(ctx)
	if err != nil {
		return err
	}
	defer end()
	if r.client, err = r.Open(); err != nil {
		return err
	}
	defer r.client.Close()
	loaded, err := r.load(loadCtx)
	if err != nil {
		return err
	}
	if err := r.compare(ctx, loaded); err != nil {
		return err
	}
	if err := r.refuseChangedNeighbour(ctx); err != nil {
		return err
	}
	if err := r.checkSchemas(ctx, loaded.view); err != nil {
		return err
	}
	r.hideSensitiveValues(loaded.view)
	if err := r.showChanges(); err != nil {
		return err
	}
	r.warnOfOtherCluster(ctx, loaded)
	if len(r.changes) > 0 && !r.summary.DryRun {
		if err := r.confirm(); err != nil {
			return err
		}
		if err := r.writeChanges(ctx); err != nil {
			return err
		}
	}
	return r.showSummary()
}

// refuseChangedNeighbour refuses a restore of "app" that would also write a key such as app-prod/pool. Only
// --keep-extra allows a prefix without its slash.
func (r *restorer) refuseChangedNeighbour(ctx context.Context) error {
	prefix := r.opts.prefix
	isNeighbour := func(d client.Difference) bool { return command.IsNeighbour(prefix, d.Key) }
	neighbour := slices.IndexFunc(r.changes, isNeighbour)
	if neighbour < 0 {
		return nil
	}
	for _, d := range r.changes {
		if !isNeighbour(d) { // The store may have lost the folder or key that the prefix names.
			return &command.NeighbourError{Prefix: prefix, Neighbour: r.changes[neighbour].Key, NamesFolder: d.Key != prefix}
		}
	}
	return r.RefuseNeighbour(ctx, r.client, r.opts.namespace, prefix, r.changes[neighbour].Key, client.ReadOptions{})
}

// confirm asks the user whether to write the changes, unless --yes is set.
func (r *restorer) confirm() error {
	if r.opts.yes {
		return nil
	}
	return r.Ask(fmt.Sprintf("Write %d and delete %d keys?", r.summary.Written, r.summary.Deleted))
}

func (r *restorer) showSummary() error {
	s := &r.summary
	return r.Show(s, func() error {
		_, err := fmt.Fprintf(r.Stdout, "%s, %s, %d unchanged\n", command.FormatCount(s.Written, "written", s.DryRun),
			command.FormatCount(s.Deleted, "deleted", s.DryRun), s.Unchanged)
		return err
	})
}

// warnOfOtherCluster warns if the backup is not from the cluster that it is restored into.
func (r *restorer) warnOfOtherCluster(ctx context.Context, loaded *loadedBackup) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	cluster, err := r.client.Cluster(ctx)
	if err != nil {
		r.Warnf("can't check that the backup is from this cluster: %v", err)
		return
	}
	source := command.ClusterIdentity{Source: "the backup", ID: loaded.ClusterID, Members: loaded.Members}
	if err := command.CheckOneCluster(source, command.IdentityOf("the store", cluster)); err != nil {
		r.Warnf("%v; check that you chose the right backup", err)
	}
}

// backupEntries returns the backup's entries in the namespace and prefix. An empty result is an error, because a
// mistyped name would otherwise delete every key.
func (r *restorer) backupEntries(loaded *loadedBackup) (map[string]*client.Entry, error) {
	revision, err := r.opts.at.resolve(loaded, r.opts.namespace)
	if err != nil {
		return nil, err
	}
	entries, err := loaded.view.Scan(r.opts.namespace, r.opts.prefix, revision)
	if err != nil {
		return nil, err
	}
	wanted := map[string]*client.Entry{}
	for e := range entries {
		wanted[e.Key] = &client.Entry{
			Namespace: r.opts.namespace,
			Key:       e.Key,
			Revision:  e.ModRevision,
			Type:      e.MediaType,
			Value:     e.Value,
		}
	}
	if len(wanted) == 0 {
		return nil, fmt.Errorf("at revision %d, the backup has no keys in namespace %q with prefix %q; "+
			"list its namespaces with backup verify, or choose another point with --at",
			revision, r.opts.namespace, r.opts.prefix)
	}
	r.Notef("comparing with revision %d of %s", revision, r.repository.Locate(loaded.Name))
	return wanted, nil
}

// compare finds the changes, from one consistent listing of the store.
func (r *restorer) compare(ctx context.Context, loaded *loadedBackup) error {
	wanted, err := r.backupEntries(loaded)
	if err != nil {
		return err
	}
	err = r.EachEntry(ctx, r.client, r.opts.namespace, client.ListOptions{Prefix: r.opts.prefix, Values: true},
		func(current *client.Entry) error {
			want := wanted[current.Key]
			delete(wanted, current.Key)
			if r.staysUnchanged(current, want) {
				r.summary.Unchanged++
				return nil
			}
			if want == nil {
				r.summary.Deleted++
			}
			r.changes = append(r.changes, client.Difference{Key: current.Key, Before: current, After: want})
			return nil
		})
	// The keys that remain in wanted are missing from the store.
	for key, want := range wanted {
		r.changes = append(r.changes, client.Difference{Key: key, After: want})
	}
	r.summary.Written = len(r.changes) - r.summary.Deleted
	slices.SortFunc(r.changes, func(a, b client.Difference) int { return strings.Compare(a.Key, b.Key) })
	return err
}

// staysUnchanged reports whether the restore leaves an entry of the store alone. want is the backup's entry, or nil.
func (r *restorer) staysUnchanged(current, want *client.Entry) bool {
	if want == nil {
		return r.opts.keepExtra
	}
	return want.Type == current.Type && bytes.Equal(want.Value, current.Value)
}

// hideSensitiveValues hides the values that only the backup marks as sensitive, and warns of them.
func (r *restorer) hideSensitiveValues(saved *config.View) {
	rules, _ := saved.AccessDocument(r.opts.namespace)
	if rules == nil {
		return
	}
	for _, prefix := range rules.Sensitive {
		wouldBeRevealed := func(c client.Difference) bool {
			return strings.HasPrefix(c.Key, prefix) && !r.Sensitive.Covers(r.opts.namespace, c.Key)
		}
		if slices.ContainsFunc(r.changes, wouldBeRevealed) {
			r.Warnf("only the backup marks prefix %q as sensitive; mark it in the store with: %s access sensitive add %s %s",
				prefix, r.ProgramName(), r.opts.namespace, command.ShellWord(prefix))
			r.Sensitive.Add(r.opts.namespace, prefix)
		}
	}
}

// showChanges prints the diff on standard error, or on standard output if it is the result of a dry run.
func (r *restorer) showChanges() error {
	out := command.NewDiffPrinter(r.Env, r.Stderr)
	if r.summary.DryRun && r.Output == command.OutputText {
		out = command.NewDiffPrinter(r.Env, r.Stdout)
	}
	for i := range r.changes {
		if err := out.Print(&r.changes[i]); err != nil {
			return err
		}
	}
	return out.Flush()
}

// checkSchemas validates the values against the store's schemas, so that a
// violation can't stop the restore halfway. It warns about schemas that only the backup has.
func (r *restorer) checkSchemas(ctx context.Context, saved *config.View) error {
	listCtx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	attached, err := r.client.Schemas(listCtx, r.opts.namespace, client.ReadOptions{})
	if err != nil {
		r.Warnf("the values are not validated in advance: %v", err)
		return nil
	}
	for _, old := range saved.Schemas(r.opts.namespace) {
		inScope := strings.HasPrefix(old.Prefix, r.opts.prefix) || strings.HasPrefix(r.opts.prefix, old.Prefix)
		if inScope && !slices.ContainsFunc(attached, func(s client.Schema) bool { return s.Prefix == old.Prefix }) {
			r.Warnf("only the backup has a schema for prefix %q; this command restores no schemas", old.Prefix)
		}
	}
	for _, c := range r.changes {
		coversKey := func(s client.Schema) bool { return strings.HasPrefix(c.Key, s.Prefix) }
		if c.After != nil && slices.ContainsFunc(attached, coversKey) {
			if err := r.validate(ctx, c.After); err != nil {
				return err
			}
		}
	}
	return nil
}
