package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file is the check command. It validates the keys that ConfigSets or a directory declare, and writes
// nothing.

// manifestBytesMax limits the manifests that check reads.
const manifestBytesMax = 64 << 20

type checkOptions struct {
	namespace, path, prefix string
	syntaxOnly, prune       bool
	// skip is the value of --skip-syntax.
	skip command.SkipSyntax
}

func checkCommand(env *command.Env) *cobra.Command {
	var opts checkOptions
	cmd := &cobra.Command{
		Use:   "check NAMESPACE PATH|-",
		Short: "Validate ConfigSets or a directory without writing",
		Long: `Validate keys before they are written, such as in a pull request's pipeline. PATH is a
directory as import reads it, or a file of Kubernetes manifests with ConfigSets and their
ConfigMaps. NAMESPACE applies to a ConfigSet only if its manifest names none.

check predicts what the store would refuse, at the write or at the start of a rollout: a file
that doesn't parse or breaks a schema, a merged file that starts to fail, a layer without
keys, and so on. Those are errors, and so is an unknown field of a ConfigSet, ConfigChannel
or ConfigExport, or a folder, file or channel that matches none of the input's other resources.
All other findings are advice, and are printed as warnings.

A ConfigSet's spec.schemas replace the stored schemas of their prefixes. check needs only the
read permission, on the prefixes that it checks and on the files of spec.imports. It doesn't
check quotas or the permission to write.

Exit status: 0 all keys are valid, 2 the input has an error or no keys,
1 or 7 the store could not be read.`,
		Example: `  kubectl kustomize overlays/prod | conclave check shop -
  conclave check shop config/ --prefix app/ --prune
  conclave check shop configset.yaml --syntax-only --skip-syntax templates`,
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return nil, cobra.ShellCompDirectiveDefault // a file
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: command.RunE(env, runCheck, &opts, &opts.namespace, &opts.path),
	}
	cmd.Flags().StringVar(&opts.prefix, "prefix", "", "prepend this to the name of each file of a directory")
	cmd.Flags().BoolVar(&opts.prune, "prune", false, "predict the deletions of import --prune; a ConfigSet always prunes")
	cmd.Flags().BoolVar(&opts.syntaxOnly, "syntax-only", false, "contact no node: skip the store's schemas, the imported files and the merges, but apply spec.schemas")
	cmd.MarkFlagsMutuallyExclusive("prune", "syntax-only")
	command.SkipSyntaxFlag(cmd, &opts.skip)
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	return cmd
}

// checkResult is the result for one resource or directory.
type checkResult struct {
	Source    string `json:"source"`
	Namespace string `json:"namespace"`
	Keys      int    `json:"keys"`
	// Imported counts the keys that spec.imports names.
	Imported int `json:"imported,omitempty"`
	// Skipped counts the keys that match --skip-syntax.
	Skipped int `json:"skipped,omitempty"`
	// WithSchema counts the keys that a schema covers. It is nil if the schemas are unknown, as with --syntax-only.
	WithSchema *int `json:"withSchema,omitempty"`
	// Deleted lists the keys that would be pruned.
	Deleted  []string `json:"deleted,omitempty"`
	Problems []string `json:"problems"`
	// onlyOwnSchemas is set if the ConfigSet's schemas were applied, and the store's were not.
	onlyOwnSchemas bool
}

// lines returns the result as text.
func (r checkResult) lines() []string {
	var lines []string
	for _, key := range r.Deleted {
		lines = append(lines, fmt.Sprintf("%s: would delete key %q", r.Source, key))
	}
	for _, problem := range r.Problems {
		lines = append(lines, r.Source+": "+problem)
	}
	if len(r.Problems) > 0 {
		return lines
	}
	summary := fmt.Sprintf("%s: valid; keys: %d", r.Source, r.Keys)
	switch {
	case r.onlyOwnSchemas:
		summary += ", spec.schemas checked, but not the merges or the store's schemas"
	case r.WithSchema == nil:
		summary += ", schemas not checked"
	default:
		summary += fmt.Sprintf(", %d with a schema in namespace %s", *r.WithSchema, r.Namespace)
	}
	if r.Imported > 0 {
		summary += fmt.Sprintf(", %d imported", r.Imported)
	}
	if r.Skipped > 0 {
		summary += fmt.Sprintf(", syntax of %d skipped", r.Skipped)
	}
	return append(lines, summary)
}

// checkInput holds the resources to check. Sets has the keys of each ConfigSet, or of the one directory.
// Consumers has the ConfigChannels and ConfigExports, which declare no keys, but name the folders to merge.
type checkInput struct {
	exchange.Resources
	isDirectory bool
}

func runCheck(ctx context.Context, env *command.Env, opts *checkOptions) error {
	input, err := readCheckInput(env, opts)
	if err != nil {
		return err
	}
	r := &checkRun{env: env, opts: opts, input: input, names: newNameCheck(input, opts)}
	if !opts.syntaxOnly {
		if r.client, err = env.Open(); err != nil {
			return err
		}
		defer r.client.Close()
		r.names.storeHasChannel = func(namespace, name string) bool {
			_, err := r.client.Channel(ctx, namespace, name, client.ChannelOptions{})
			return err == nil // checkAll reports a store that doesn't answer.
		}
	}
	input.checkNames(r.names)
	if err := r.checkAll(ctx); err != nil {
		return err
	}
	var status error
	for _, result := range r.results {
		if err := env.Show(result, func() error { return env.PrintLines(result.lines()) }); err != nil {
			return err
		}
		if len(result.Problems) > 0 {
			status = exitError(exitUsage)
		}
	}
	return status
}

// readCheckInput reads the directory or the manifests at opts.path. It fails unless it finds files, a ConfigSet
// or an invalid resource to report, so that an empty pipe never passes the check.
func readCheckInput(env *command.Env, opts *checkOptions) (*checkInput, error) {
	if info, err := os.Stat(opts.path); err == nil && info.IsDir() && opts.path != "-" {
		sets, err := readCheckDirectory(env, opts)
		return &checkInput{Resources: exchange.Resources{Sets: sets}, isDirectory: true}, err
	}
	if opts.prefix != "" {
		return nil, fmt.Errorf("there is no directory %s, and --prefix applies only to a directory; a ConfigSet has spec.prefix",
			opts.path)
	}
	format := document.FileFormat(document.Part{Key: opts.path})
	if format != "" && format != document.YAML && format != document.JSON {
		return nil, fmt.Errorf("%s is not a manifest; to check a configuration file, name its directory", opts.path)
	}
	in, err := env.ReadInput(opts.path, "manifests", manifestBytesMax)
	if err != nil {
		return nil, err
	}
	found, err := exchange.ReadResources(in.Data, in.Name)
	if err != nil {
		return nil, err
	}
	hasInvalidResource := slices.ContainsFunc(found.Consumers, func(c exchange.Consumer) bool { return c.Err != nil })
	if len(found.Sets) == 0 && !hasInvalidResource {
		return nil, fmt.Errorf("%s has no ConfigSet; check the command that produced it, or name a directory of files", in.Name)
	}
	for i, set := range found.Sets {
		found.Sets[i].Name = "ConfigSet " + cmp.Or(set.Name, fmt.Sprint("number ", i+1))
	}
	return &checkInput{Resources: found}, nil
}

// configSetKind matches the top-level line "kind: ConfigSet" of a manifest, with or without quotes.
var configSetKind = regexp.MustCompile(`(?m)^kind: *["']?ConfigSet\b`)

// readCheckDirectory returns the files of a directory as a single set of keys.
func readCheckDirectory(env *command.Env, opts *checkOptions) ([]exchange.DeclaredSet, error) {
	if opts.prune {
		if err := command.CheckDeletePrefix(opts.prefix); err != nil {
			return nil, err
		}
	}
	source, err := exchange.ReadPath(opts.path, exchange.Directory, opts.prefix)
	if err != nil {
		return nil, err
	}
	for _, warning := range source.Warnings {
		env.Warnf("%s", warning)
	}
	if len(source.Items) == 0 {
		return nil, fmt.Errorf("%s has no files; check the path", opts.path)
	}
	// Refuse a directory of manifests. They would pass as plain YAML files, and their keys would go unchecked.
	if source.Has("kustomization.yaml") || source.Has("kustomization.yml") {
		return nil, fmt.Errorf("%s is a kustomization; run: kubectl kustomize %[1]s | %s check %s -",
			opts.path, env.ProgramName(), opts.namespace)
	}
	for _, item := range source.Items {
		if configSetKind.Match(item.Value) {
			return nil, fmt.Errorf("%s is a ConfigSet; name that file instead of its directory", item.Origin)
		}
	}
	if err := command.CheckJoinedPrefix(opts.prefix, source.Items); err != nil {
		return nil, err
	}
	return []exchange.DeclaredSet{{Name: opts.path, Prefix: opts.prefix, Items: source.Items}}, nil
}
