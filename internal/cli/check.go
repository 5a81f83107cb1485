package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/schemacheck"
	"github.com/conclave-dev/conclave/internal/format/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// This file is the check command. It validates the keys that ConfigSets or a directory declare, and writes
// nothing.

// manifestBytesMax limits the manifests that check reads.
const manifestBytesMax = 64 << 20

type checkOptions struct {
	namespace, path, prefix string
	syntaxOnly, strict      bool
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

Every JSON, YAML, TOML, properties and dotenv file must parse. Every value must satisfy
the store's schemas, which needs only the read permission, on the whole namespace. A
ConfigSet, ConfigChannel or ConfigExport must have no unknown field. Quotas and the
permission to write are not checked.

check also merges overlays with their bases, as they would be after the whole input was
written. A merged document that breaks its schema gets a warning, or fails with --strict.

Exit status: 0 all keys are valid, 2 the input has a problem or no keys,
1 or 7 the schemas could not be read.`,
		Example: `  kubectl kustomize overlays/prod | conclave check shop - --strict
  conclave check shop config/ --prefix app/ --skip-syntax templates
  conclave check shop configset.yaml --syntax-only`,
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if len(args) == 1 {
				return nil, cobra.ShellCompDirectiveDefault // a file
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: command.RunE(env, runCheck, &opts, &opts.namespace, &opts.path),
	}
	cmd.Flags().StringVar(&opts.prefix, "prefix", "", "prepend this to the name of each file of a directory")
	cmd.Flags().BoolVar(&opts.syntaxOnly, "syntax-only", false, "skip the schemas, and contact no node")
	cmd.Flags().BoolVar(&opts.strict, "strict", false, "fail if a merged document would break its schema")
	cmd.MarkFlagsMutuallyExclusive("strict", "syntax-only")
	command.SkipSyntaxFlag(cmd, &opts.skip)
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	return cmd
}

// checkResult is the result for one resource or directory.
type checkResult struct {
	Source    string `json:"source"`
	Namespace string `json:"namespace"`
	Keys      int    `json:"keys"`
	// Skipped counts the keys that match --skip-syntax.
	Skipped int `json:"skipped,omitempty"`
	// WithSchema counts the keys that a schema covers. It is nil with --syntax-only.
	WithSchema *int     `json:"withSchema,omitempty"`
	Problems   []string `json:"problems"`
}

func (r checkResult) String() string {
	schemas := "schemas not checked"
	if r.WithSchema != nil {
		schemas = fmt.Sprintf("%d with a schema in namespace %s", *r.WithSchema, r.Namespace)
	}
	if r.Skipped > 0 {
		schemas += fmt.Sprintf(", syntax of %d skipped", r.Skipped)
	}
	if len(r.Problems) > 0 {
		return r.Source + ": " + strings.Join(r.Problems, "\n"+r.Source+": ")
	}
	return fmt.Sprintf("%s: valid; keys: %d, %s", r.Source, r.Keys, schemas)
}

// checkInput holds the resources to check. Sets has the keys of each ConfigSet, or of the one directory.
// Consumers has the ConfigChannels and ConfigExports, which declare no keys, but name the folders to merge.
type checkInput struct {
	exchange.Resources
	isDirectory bool
}

// checkRun holds the state of one check.
type checkRun struct {
	env   *command.Env
	opts  *checkOptions
	input *checkInput
	// client is nil with --syntax-only.
	client *client.Client
	// checkers holds the schemas of each namespace.
	checkers map[string]*schemacheck.Checker
	// results[i] is the result of input.Sets[i]. The results of invalid ConfigChannels and ConfigExports follow.
	results []checkResult
}

func runCheck(ctx context.Context, env *command.Env, opts *checkOptions) error {
	input, err := readCheckInput(env, opts)
	if err != nil {
		return err
	}
	r := &checkRun{env: env, opts: opts, input: input, checkers: map[string]*schemacheck.Checker{}}
	if !opts.syntaxOnly {
		if r.client, err = env.Open(); err != nil {
			return err
		}
		defer r.client.Close()
	}
	if err := r.checkAll(ctx); err != nil {
		return err
	}
	var status error
	for _, result := range r.results {
		if err := env.ShowLine(result, result); err != nil {
			return err
		}
		if len(result.Problems) > 0 {
			status = exitError(exitUsage)
		}
	}
	return status
}

// checkAll fills r.results. Problems of the input go there; an error means that the check couldn't be completed.
func (r *checkRun) checkAll(ctx context.Context) error {
	for _, set := range r.input.Sets {
		set.Namespace = cmp.Or(set.Namespace, r.opts.namespace)
		result, err := r.checkSet(ctx, set)
		if err != nil {
			return fmt.Errorf("%s was not checked: %w", set.Name, err)
		}
		r.results = append(r.results, result)
	}
	for _, namespace := range slices.Sorted(maps.Keys(r.checkers)) {
		if err := r.checkMerged(ctx, namespace); err != nil {
			return err
		}
	}
	for _, consumer := range r.input.Consumers {
		if consumer.Err != nil {
			r.results = append(r.results, checkResult{
				Source:    consumer.Kind + " " + consumer.Name,
				Namespace: cmp.Or(consumer.Namespace, r.opts.namespace),
				Problems:  []string{consumer.Err.Error()},
			})
		}
	}
	return nil
}

// readCheckInput reads the directory or the manifests at opts.path. It fails unless it finds files, a ConfigSet
// or an invalid resource to report, so that an empty pipe never passes the check.
func readCheckInput(env *command.Env, opts *checkOptions) (*checkInput, error) {
	if info, err := os.Stat(opts.path); err == nil && info.IsDir() && opts.path != "-" {
		sets, err := readCheckDirectory(env, opts)
		return &checkInput{Resources: exchange.Resources{Sets: sets}, isDirectory: true}, err
	}
	if opts.prefix != "" {
		return nil, errors.New("--prefix applies only to a directory; a ConfigSet has spec.prefix")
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
	for i, item := range source.Items {
		if configSetKind.Match(item.Value) {
			return nil, fmt.Errorf("%s is a ConfigSet; name that file instead of its directory", item.Origin)
		}
		source.Items[i].Type = cmp.Or(item.Type, exchange.GuessType(item.Key, item.Value))
	}
	if opts.prefix != "" && !strings.HasSuffix(opts.prefix, "/") {
		env.Warnf("prefix %q makes keys such as %q; did you mean %q?",
			opts.prefix, opts.prefix+source.Items[0].Key, opts.prefix+"/")
	}
	return []exchange.DeclaredSet{{Name: opts.path, Prefix: opts.prefix, Items: source.Items}}, nil
}

// checkSet checks the syntax of each key of one ConfigSet or directory. Unless --syntax-only is set, it also
// validates the key against its schemas, and keeps the namespace's schemas in r.checkers for checkMerged.
func (r *checkRun) checkSet(ctx context.Context, set exchange.DeclaredSet) (result checkResult, err error) {
	env := r.env
	result = checkResult{Source: set.Name, Namespace: set.Namespace, Keys: len(set.Items), Problems: []string{}}
	if set.Err != nil {
		result.Problems = append(result.Problems, set.Err.Error())
		return result, nil
	}
	if r.client != nil {
		if r.checkers[set.Namespace] == nil {
			if r.checkers[set.Namespace], err = schemacheck.New(ctx, env, r.client, set.Namespace); err != nil {
				return result, err
			}
		}
		result.WithSchema = new(int)
	}
	for _, item := range set.Items {
		part := document.Part{Key: set.Prefix + item.Key, MediaType: item.Type, Value: item.Value}
		if r.opts.skip.Matches(set.Prefix, item) {
			result.Skipped++
		} else if problem := syntaxProblem(part, env.Hides(part.Key)); problem != "" {
			result.Problems = append(result.Problems, fmt.Sprintf("key %q %s", part.Key, problem))
			if note := exchange.SkipNote(part.Key, part.Value, part.MediaType); note != "" {
				env.Notef("key %q %s", part.Key, note)
			}
			continue
		}
		if r.client == nil {
			continue
		}
		r.warnIfEmptying(ctx, set.Namespace, part)
		covering, err := r.checkers[set.Namespace].SchemasOf(ctx, part.Key)
		if err != nil {
			return result, err
		}
		if len(covering) > 0 {
			*result.WithSchema++
		}
		for _, schema := range covering {
			result.Problems = append(result.Problems, schemaProblems(schema, part, env.Hides(part.Key))...)
		}
	}
	return result, nil
}

// warnIfEmptying warns if an empty file would replace a stored file that has fields.
func (r *checkRun) warnIfEmptying(ctx context.Context, namespace string, file document.Part) {
	ctx, cancel := context.WithTimeout(ctx, r.env.Timeout)
	defer cancel()
	// The call prints the warning. Its error is ignored, because an empty file is valid.
	_ = r.env.ReadAndRefuseEmptying(ctx, r.client, namespace, file)
}

// syntaxProblem says why a file doesn't parse, or returns "". For a sensitive key, the text omits field names.
func syntaxProblem(part document.Part, sensitive bool) string {
	err := new(document.Workspace).CheckFile(part)
	syntax, isSyntax := errors.AsType[*document.RenderError](err)
	switch {
	case isSyntax && sensitive:
		return syntax.WithoutNames().Reason
	case isSyntax:
		return syntax.Reason
	case err != nil:
		return err.Error()
	case document.FileFormat(part) == document.JSON && document.IsEmptyFile(part):
		// A merge skips an empty file, but a program that gets it as stored can't parse it.
		return "is empty, which is not JSON; write {}"
	}
	return ""
}

// schemaProblems lists the violations of a schema by one value.
func schemaProblems(s *schemacheck.Schema, part document.Part, sensitive bool) (problems []string) {
	err := s.Validate(part.Value, document.TypeOf(part.Key, part.MediaType))
	if err == nil {
		return nil
	}
	failure, ok := errors.AsType[*document.SchemaError](err)
	if !ok {
		return []string{fmt.Sprintf("key %q: %v", part.Key, err)}
	}
	if sensitive {
		failure = failure.WithoutNames()
	}
	for _, v := range failure.Violations {
		problems = append(problems, fmt.Sprintf("key %q fails the schema of prefix %q: %s %s",
			part.Key, s.Prefix, cmp.Or(v.InstancePointer, "the value"), v.Message))
	}
	return problems
}
