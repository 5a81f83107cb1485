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
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

type editOptions struct {
	namespace, key string
	mediaType      string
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

If the store refuses the value, as it does for put, the error also names the file with your
edits. edit warns if the editor changed the encoding or the line ends.`,
		Example:           "  EDITOR=nano conclave edit pay app.json",
		ValidArgsFunction: env.CompleteKey,
		RunE:              command.RunE(env, runEdit, &opts, &opts.namespace, &opts.key),
	}
	cmd.Flags().StringVar(&opts.mediaType, "type", "", "media type (default: the current type, or from the key's extension)")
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
	return edit(ctx, env, c, opts)
}

// edit reads a key, runs the editor, and writes the result unless the key has changed meanwhile. After a
// failure, it keeps the temporary file, so that the edits aren't lost.
func edit(ctx context.Context, env *command.Env, c *client.Client, opts *editOptions) error {
	readCtx, cancel := context.WithTimeout(ctx, env.Timeout)
	entry, err := c.Get(readCtx, opts.namespace, opts.key, client.ReadOptions{})
	cancel()
	isNew := errors.Is(err, client.ErrNotFound)
	if isNew {
		entry = &client.Entry{Type: exchange.GuessType(opts.key, nil)}
	} else if err != nil {
		return err
	}
	mediaType := cmp.Or(opts.mediaType, entry.Type)

	dir, err := os.MkdirTemp("", "conclave-edit-")
	if err != nil {
		return err
	}
	file := filepath.Join(dir, editFileName(opts.key, mediaType))
	value, err := command.RunEditor(ctx, env, file, entry.Value)
	if err != nil {
		noteSavedEdits(env, file)
		return err
	}
	typeChanged := !isNew && mediaType != entry.Type
	if bytes.Equal(value, entry.Value) && !typeChanged {
		env.Notef("nothing was changed")
		return os.RemoveAll(dir)
	}
	warnOfEditorChanges(env, file, entry.Value, value)

	options := client.PutOptions{Type: mediaType, IfAbsent: isNew, IfRevision: entry.Revision}
	put := func(ctx context.Context) (uint64, error) { return c.Put(ctx, opts.namespace, opts.key, value, options) }
	writeCtx, cancel := context.WithTimeout(ctx, env.Timeout)
	revision, err := command.WithIdempotencyKey(writeCtx, env, &options.IdempotencyKey, put)
	cancel()
	if err != nil {
		noteSavedEdits(env, file)
		return err
	}
	env.WarnOfValue(file, document.Part{Key: opts.key, MediaType: mediaType, Value: value})
	return errors.Join(os.RemoveAll(dir), env.ShowRevision(revision))
}

// noteSavedEdits names the temporary file, if it exists.
func noteSavedEdits(env *command.Env, file string) {
	if _, err := os.Stat(file); err == nil {
		env.Notef("your edits are saved in %s", file)
	}
}

// warnOfEditorChanges warns if the editor changed the encoding or the line ends of a value.
func warnOfEditorChanges(env *command.Env, file string, before, after []byte) {
	added := func(mark string) bool {
		return bytes.Contains(after, []byte(mark)) && !bytes.Contains(before, []byte(mark))
	}
	switch {
	case !utf8.Valid(before):
	case !utf8.Valid(after), added("\x00"):
		env.Warnf("%s: the editor changed the encoding; save the file as UTF-8", file)
	case added("\ufeff"):
		env.Warnf("%s: the editor added a byte order mark; save the file as UTF-8 without BOM", file)
	case added("\r") && bytes.Contains(before, []byte("\n")):
		env.Warnf("%s: the editor changed the line ends; save the file with LF", file)
	}
}

// editFileName returns a file name whose extension matches the media type.
func editFileName(key, mediaType string) string {
	name := strings.TrimLeft(path.Base(key), "-.") // neither a flag nor hidden
	const nameBytesMax = 100
	if len(name) > nameBytesMax {
		name = name[len(name)-nameBytesMax:] // The end has the extension.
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
