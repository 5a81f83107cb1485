package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// manifestBytesMax limits the manifests that check reads.
const manifestBytesMax = 64 << 20

type checkOptions struct {
	namespace, path, prefix string
	syntaxOnly              bool
	skip                    command.SkipSyntax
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
the store's schemas, which needs the right read on the whole namespace. An overlay that
breaks the schema of its key in base/ gets a warning. Quotas and the right to write are
not checked.

Exit status: 0 all keys are valid, 2 the input has a problem or no keys,
1 or 7 the schemas could not be read.`,
		Example: `  kubectl kustomize overlays/prod | conclave check shop -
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
	command.SkipSyntaxFlag(cmd, &opts.skip)
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	return cmd
}

// checkResult is the verdict on one ConfigSet or directory.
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

func runCheck(ctx context.Context, env *command.Env, opts *checkOptions) error {
	sets, err := readCheckInput(env, opts)
	if err != nil {
		return err
	}
	var c *client.Client
	if !opts.syntaxOnly {
		var cancel context.CancelFunc
		if ctx, cancel, c, err = env.Connect(ctx); err != nil {
			return err
		}
		defer cancel()
	}
	var status error
	declared := map[[2]string]document.Part{}
	for i := range sets {
		set := &sets[i]
		set.Namespace = cmp.Or(set.Namespace, opts.namespace)
		for _, item := range set.Items {
			declared[[2]string{set.Namespace, set.Prefix + item.Key}] = document.Part{Key: set.Prefix + item.Key, MediaType: item.Type, Value: item.Value}
		}
	}
	for _, set := range sets {
		result, err := checkSet(ctx, env, c, set, opts.skip)
		if err == nil && c != nil && len(result.Problems) == 0 {
			err = warnOfOverlays(ctx, env, c, set, declared)
		}
		if err != nil {
			return fmt.Errorf("%s was not checked: %w", set.Name, err)
		}
		if err := env.ShowLine(result, result); err != nil {
			return err
		}
		if len(result.Problems) > 0 {
			status = exitError(exitUsage)
		}
	}
	return status
}

// readCheckInput returns at least one set of keys, so that an empty pipe never passes.
func readCheckInput(env *command.Env, opts *checkOptions) ([]exchange.DeclaredSet, error) {
	if info, err := os.Stat(opts.path); err == nil && info.IsDir() && opts.path != "-" {
		return readCheckDirectory(env, opts)
	}
	if opts.prefix != "" {
		return nil, errors.New("--prefix applies only to a directory; a ConfigSet has spec.prefix")
	}
	if format := document.FileFormat(document.Part{Key: opts.path}); format != "" && format != document.YAML && format != document.JSON {
		return nil, fmt.Errorf("%s is not a manifest; to check a configuration file, name its directory", opts.path)
	}
	in, err := env.ReadInput(opts.path, "manifests", manifestBytesMax)
	if err != nil {
		return nil, err
	}
	sets, err := exchange.ReadConfigSets(in.Data, in.Name)
	if err == nil && len(sets) == 0 {
		err = fmt.Errorf("%s has no ConfigSet; check the command that produced it, or name a directory of files", in.Name)
	}
	for i := range sets {
		sets[i].Name = "ConfigSet " + cmp.Or(sets[i].Name, fmt.Sprint("number ", i+1))
	}
	return sets, err
}

var configSetKind = regexp.MustCompile(`(?m)^kind: *["']?ConfigSet\b`)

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
	// As plain files, manifests would pass without a look at their keys.
	if source.Has("kustomization.yaml") || source.Has("kustomization.yml") {
		return nil, fmt.Errorf("%s is a kustomization; run: kubectl kustomize %[1]s | %s check %s -", opts.path, env.ProgramName(), opts.namespace)
	}
	for i, item := range source.Items {
		if configSetKind.Match(item.Value) {
			return nil, fmt.Errorf("%s is a ConfigSet; name that file instead of its directory", item.Origin)
		}
		source.Items[i].Type = cmp.Or(item.Type, exchange.GuessType(item.Key, item.Value))
	}
	if opts.prefix != "" && !strings.HasSuffix(opts.prefix, "/") {
		env.Warnf("prefix %q makes keys such as %q; did you mean %q?", opts.prefix, opts.prefix+source.Items[0].Key, opts.prefix+"/")
	}
	return []exchange.DeclaredSet{{Name: opts.path, Prefix: opts.prefix, Items: source.Items}}, nil
}

// checkSet checks the syntax of each key, and with a client its schemas.
func checkSet(ctx context.Context, env *command.Env, c *client.Client, set exchange.DeclaredSet, skip command.SkipSyntax) (result checkResult, err error) {
	result = checkResult{Source: set.Name, Namespace: set.Namespace, Keys: len(set.Items), Problems: []string{}}
	if set.Err != nil {
		result.Problems = append(result.Problems, set.Err.Error())
		return result, nil
	}
	var schemas []prefixSchema
	if c != nil {
		if schemas, err = readSchemasOf(ctx, c, set, strings.HasPrefix); err != nil {
			return result, err
		}
		result.WithSchema = new(int)
	}
	for _, item := range set.Items {
		part := document.Part{Key: set.Prefix + item.Key, MediaType: item.Type, Value: item.Value}
		if skip.Matches(set.Prefix, item) {
			result.Skipped++
		} else if problem := syntaxProblem(part, env.Hides(part.Key)); problem != "" {
			result.Problems = append(result.Problems, fmt.Sprintf("key %q %s", part.Key, problem))
			if note := exchange.SkipNote(part.Key, part.Value, part.MediaType); note != "" {
				env.Notef("key %q %s", part.Key, note)
			}
			continue
		}
		if c != nil {
			_ = env.ReadAndRefuseEmptying(ctx, c, set.Namespace, part) // An empty file is valid, so its warning is enough.
		}
		covering := slices.DeleteFunc(slices.Clone(schemas), func(s prefixSchema) bool { return !strings.HasPrefix(part.Key, s.prefix) })
		if len(covering) > 0 {
			*result.WithSchema++
		}
		for _, schema := range covering {
			result.Problems = append(result.Problems, schema.problems(part, env.Hides(part.Key))...)
		}
	}
	return result, nil
}

// syntaxProblem says why a file doesn't parse, or returns "".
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

// prefixSchema is a schema of the store.
type prefixSchema struct {
	*document.Schema
	prefix string
}

// readSchemasOf compiles the schemas that cover a key of the set. A dry run of each write would
// need the right to write, which a pull request's pipeline should not have.
func readSchemasOf(ctx context.Context, c *client.Client, set exchange.DeclaredSet, covers func(key, prefix string) bool) (schemas []prefixSchema, err error) {
	listed, err := c.Schemas(ctx, set.Namespace, client.ReadOptions{})
	if err != nil {
		return nil, err
	}
	for _, entry := range listed {
		if !slices.ContainsFunc(set.Items, func(i exchange.Item) bool { return covers(set.Prefix+i.Key, entry.Prefix) }) {
			continue
		}
		stored, err := c.Schema(ctx, set.Namespace, entry.Prefix, client.ReadOptions{})
		if err != nil {
			return nil, err
		}
		schema, err := document.CompileSchema(stored.Document)
		if err != nil {
			return nil, fmt.Errorf("this version can't use the schema of prefix %q; use that of the nodes: %w", entry.Prefix, err)
		}
		schemas = append(schemas, prefixSchema{schema, entry.Prefix})
	}
	return schemas, nil
}

func (s prefixSchema) problems(part document.Part, sensitive bool) (problems []string) {
	err := s.Validate(part.Value, document.TypeOf(part.Key, part.MediaType))
	failure, ok := errors.AsType[*document.SchemaError](err)
	if !ok && err != nil {
		return []string{fmt.Sprintf("key %q: %v", part.Key, err)}
	} else if !ok {
		return nil
	}
	if sensitive {
		failure = failure.WithoutNames()
	}
	for _, v := range failure.Violations {
		problems = append(problems, fmt.Sprintf("key %q fails the schema of prefix %q: %s %s", part.Key, s.prefix, cmp.Or(v.InstancePointer, "the value"), v.Message))
	}
	return problems
}
