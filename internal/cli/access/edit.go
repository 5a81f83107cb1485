package access

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// editYAMLBytesMax is the size up to which a document is edited as YAML. It leaves room for edits below the YAML
// decoder's limit.
const editYAMLBytesMax = 64 << 10

type editOptions struct{ namespace string }

func editCommand(env *command.Env) *cobra.Command {
	var opts editOptions
	return &cobra.Command{
		Use:   "edit [NAMESPACE]",
		Short: "Change an access document in an editor",
		Long: `Edit an access document in the editor from VISUAL or EDITOR (default vi). If the result is
invalid, or the document changed in the meantime, the error names a file with your edits.`,
		Example: "  conclave access edit pay",
		Args:    accessArgs,
		RunE:    command.RunE(env, runEdit, &opts, &opts.namespace),
	}
}

func runEdit(ctx context.Context, env *command.Env, opts *editOptions) error {
	readCtx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	state, err := c.Access(readCtx, opts.namespace, client.ReadOptions{})
	if err != nil {
		return err
	}
	name, before, err := editableAccess(&state.Document)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "conclave-edit-")
	if err != nil {
		return err
	}
	file := filepath.Join(dir, name)
	after, err := command.RunEditor(ctx, env, file, before)
	if err == nil && bytes.Equal(before, after) {
		env.Notef("nothing was changed")
		return os.RemoveAll(dir)
	}
	var revision uint64
	if err == nil {
		revision, err = saveAccess(ctx, env, c, opts.namespace, state, command.Input{Name: file, Data: after})
	}
	if err != nil {
		env.Notef("your edits are saved in %s", file)
		return err
	}
	return errors.Join(os.RemoveAll(dir), env.ShowRevision(revision))
}

// editableAccess returns a document as YAML with an example, or as JSON if it is large.
func editableAccess(d *access.Document) (name string, text []byte, err error) {
	if text, err = json.MarshalIndent(d, "", "  "); err != nil || len(text) > editYAMLBytesMax {
		return "access.json", text, err
	}
	text, err = exchange.JSONToYAML(text)
	// Put the example on top as a comment. Drop the "{}" of an empty document, so that the user can add fields.
	example := strings.ReplaceAll("# Example:\n"+accessExample, "\n ", "\n#") + "\n"
	return "access.yaml", append([]byte(example), bytes.TrimPrefix(text, []byte("{}\n"))...), err
}

// saveAccess parses the edited file and stores it, unless the document has changed since before was read.
func saveAccess(
	ctx context.Context,
	env *command.Env,
	c *client.Client,
	namespace string,
	before *client.AccessState,
	edited command.Input,
) (uint64, error) {
	file, err := parseAccess(namespace, edited)
	if err != nil {
		return 0, err
	}
	d := file.Document
	// The store keeps the old value of some omitted fields, so deleting them in the editor has no effect.
	if kept := d.Inherit(&before.Document); kept.Mode != d.Mode || kept.MinimumMode != d.MinimumMode {
		env.Warnf("a removed mode keeps its value; change it with: %s access mode", env.ProgramName())
	}
	if d.Sensitive == nil && len(before.Document.Sensitive) > 0 {
		env.Warnf("the sensitive prefixes stay; remove them with: %s access sensitive remove", env.ProgramName())
	}
	// The user saw both lists, so a missing one was deleted on purpose. Send it as empty, because nil would keep
	// the stored list.
	if namespace == "" {
		d.Tokens = append([]access.Token{}, d.Tokens...)
		d.Revocations = append([]access.Revocation{}, d.Revocations...)
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	revision, err := c.PutAccess(ctx, namespace, d, before.Unchanged())
	if err == nil {
		warnOfUnknownNames(env, command.Conn{Client: c, Ctx: ctx}, namespace, d)
	}
	return revision, err
}
