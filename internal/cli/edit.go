package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/format/exchange"
	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

type editOptions struct {
	namespace, key string
	mediaType      string
	strict         bool
}

func editCommand(env *command.Env) *cobra.Command {
	var opts editOptions
	cmd := &cobra.Command{
		Use:   "edit NAMESPACE KEY",
		Short: "Change the value of a key in an editor",
		Long: `Edit or create a key in the editor from VISUAL or EDITOR (default vi). The value is
written when the editor exits. If the key changed in the meantime, the write fails and
the error names a file with your edits.

An empty file creates no key. If the value had no final newline, one added by the editor
is removed. --timeout applies to the read and the write, not to the editor.

edit warns about the same mistakes as put. It also warns if the editor changed the
encoding or the line ends. --strict refuses such a value and keeps your file.`,
		Example:           "  EDITOR=nano conclave edit pay app.json",
		ValidArgsFunction: env.CompleteKey,
		RunE:              command.RunE(env, runEdit, &opts, &opts.namespace, &opts.key),
	}
	cmd.Flags().StringVar(&opts.mediaType, "type", "", "media type (default: the current type, or from the key's extension)")
	command.StrictFlag(cmd, &opts.strict)
	return command.WithHints(cmd, command.Hints{
		command.OnConflict: "The key changed while you edited it. Run edit again, and copy your changes from the saved file.",
	})
}

func runEdit(ctx context.Context, env *command.Env, opts *editOptions) error {
	c, err := env.Open()
	if err != nil {
		return err
	}
	defer c.Close()
	return edit(ctx, env, c, opts.namespace, opts.key, opts.mediaType, opts.strict)
}

// edit reads a key, runs the editor, and writes the result unless the key has changed meanwhile. After a
// failure, it keeps the temporary file, so that the edits aren't lost.
func edit(
	ctx context.Context, env *command.Env, c *client.Client, namespace, key, mediaType string, strict bool,
) error {
	readCtx, cancel := context.WithTimeout(ctx, env.Timeout)
	entry, err := c.Get(readCtx, namespace, key, client.ReadOptions{})
	cancel()
	options := client.PutOptions{}
	switch {
	case errors.Is(err, client.ErrNotFound):
		entry = &client.Entry{Type: exchange.GuessType(key, nil)}
		options.IfAbsent = true
	case err != nil:
		return err
	default:
		options.IfRevision = entry.Revision
	}
	options.Type = cmp.Or(mediaType, entry.Type)

	dir, err := os.MkdirTemp("", "conclave-edit-")
	if err != nil {
		return err
	}
	file := filepath.Join(dir, editFileName(key, options.Type))
	changed, err := command.RunEditor(ctx, env, file, entry.Value)
	if err == nil && bytes.Equal(changed, entry.Value) && (options.IfAbsent || options.Type == entry.Type) {
		env.Notef("nothing was changed")
		return os.RemoveAll(dir)
	}
	if err == nil {
		err = cmp.Or(checkEditorChanges(env, file, entry.Value, changed, strict),
			env.CheckValue(file, key, changed, options.Type, strict))
	}
	if err == nil && strict {
		err = env.RefuseEmptying(entry, document.Part{Key: key, MediaType: options.Type, Value: changed})
	}
	if err == nil {
		var revision uint64
		writeCtx, cancel := context.WithTimeout(ctx, env.Timeout)
		revision, err = command.WithIdempotencyKey(writeCtx, env, &options.IdempotencyKey,
			func(ctx context.Context) (uint64, error) {
				return c.Put(ctx, namespace, key, changed, options)
			})
		cancel()
		if err == nil {
			return errors.Join(os.RemoveAll(dir), env.ShowRevision(revision))
		}
	}
	if _, statErr := os.Stat(file); statErr == nil {
		env.Notef("your edits are saved in %s", file)
	}
	return err
}

// checkEditorChanges warns if the editor changed the encoding or the line ends of a value. With strict, it then
// returns ErrStrict.
func checkEditorChanges(env *command.Env, file string, before, after []byte, strict bool) error {
	added := func(mark string) bool {
		return bytes.Contains(after, []byte(mark)) && !bytes.Contains(before, []byte(mark))
	}
	switch {
	case !utf8.Valid(before):
		return nil
	case !utf8.Valid(after), added("\x00"):
		env.Warnf("%s: the editor changed the encoding; save the file as UTF-8", file)
	case added("\ufeff"):
		env.Warnf("%s: the editor added a byte order mark; save the file as UTF-8 without BOM", file)
	case added("\r") && bytes.Contains(before, []byte("\n")):
		env.Warnf("%s: the editor changed the line ends; save the file with LF", file)
	default:
		return nil
	}
	if strict {
		return command.ErrStrict
	}
	return nil
}

// editFileName returns a file name whose extension matches the media type.
func editFileName(key, mediaType string) string {
	name := strings.TrimLeft(path.Base(key), "-.") // neither a flag nor hidden
	if len(name) > 100 {
		name = name[len(name)-100:]
	}
	name = strings.Map(func(r rune) rune {
		// a truncated character, or a character that Windows reserves
		if r == utf8.RuneError || strings.ContainsRune(`\:*?"<>|`, r) {
			return '_'
		}
		return r
	}, name)
	switch _, known := exchange.TypeByExtension(name); {
	case known:
		return name
	case textfile.SyntaxOf(mediaType) == textfile.JSON:
		return name + ".json"
	case textfile.SyntaxOf(mediaType) == textfile.YAML:
		return name + ".yaml"
	}
	return name + ".txt"
}
