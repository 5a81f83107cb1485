package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// editYAMLBytesMax leaves room for edits below the YAML decoder's limit.
const editYAMLBytesMax = 64 << 10

func (s *session) accessEditCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "edit [NAMESPACE]",
		Short: "Change an access document in an editor",
		Long: `Edit an access document in the editor from VISUAL or EDITOR (default vi). If the result is
invalid, or the document changed in the meantime, the error names a file with your edits.`,
		Example:           "  conclave access edit pay",
		Args:              accessArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel, c, err := s.connect(cmd)
			if err != nil {
				return err
			}
			defer cancel()
			state, err := c.Access(ctx, argument(args, 0), client.ReadOptions{})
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
			after, err := s.letEdit(cmd.Context(), file, before)
			if err == nil && bytes.Equal(before, after) {
				fmt.Fprintf(s.err, "%s: nothing was changed\n", s.spokenName())
				return os.RemoveAll(dir)
			}
			var revision uint64
			if err == nil {
				revision, err = s.saveAccess(cmd.Context(), c, argument(args, 0), state, input{file, after})
			}
			if err != nil {
				fmt.Fprintf(s.err, "%s: your edits are saved in %s\n", s.spokenName(), file)
				return err
			}
			return errors.Join(os.RemoveAll(dir), s.showRevision(revision))
		},
	}
}

// editableAccess returns a document as YAML with an example, or as JSON if it is large.
func editableAccess(d *access.Document) (name string, text []byte, err error) {
	if text, err = json.MarshalIndent(d, "", "  "); err != nil || len(text) > editYAMLBytesMax {
		return "access.json", text, err
	}
	text, err = exchange.JSONToYAML(text)
	example := strings.ReplaceAll("# Example:\n"+accessExample, "\n ", "\n#") + "\n"
	return "access.yaml", append([]byte(example), bytes.TrimPrefix(text, []byte("{}\n"))...), err
}

func (s *session) saveAccess(ctx context.Context, c *client.Client, namespace string, before *client.AccessState, edited input) (uint64, error) {
	d, err := parseAccess(namespace, edited)
	if err != nil {
		return 0, err
	}
	if kept := d.Inherit(&before.Document); kept.Mode != d.Mode || kept.MinimumMode != d.MinimumMode {
		s.warnf("a removed mode keeps its value; change it with: %s access mode", s.spokenName())
	}
	if namespace == "" { // the user saw both lists, so a missing one was deleted
		d.Tokens, d.Revocations = append([]access.Token{}, d.Tokens...), append([]access.Revocation{}, d.Revocations...)
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	revision, err := c.PutAccess(ctx, namespace, d, before.Unchanged())
	if err == nil {
		s.warnOfUnknownNames(writing{c, ctx}, namespace, d)
	}
	return revision, err
}
