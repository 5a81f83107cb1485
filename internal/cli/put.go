package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/format/exchange"
	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

const (
	textType   = "text/plain; charset=utf-8"
	binaryType = "application/octet-stream"
	// typeRacesMax is how often put retries because the key changed after its media type
	// was read. The next attempt has no condition, so a busy key can't block the write.
	typeRacesMax = 10
	// replayVersionsMax is how many versions of a key put searches for an earlier media type.
	replayVersionsMax = 100
)

// putter is one run of put.
type putter struct {
	*command.Env
	*putOptions
	source command.Input
	// checkedType is the media type for which the value was last checked. It keeps a retry from repeating the
	// warnings.
	checkedType string
}

type putOptions struct {
	client.PutOptions
	namespace, key, file, value string
	ifMatch                     command.IfMatch
	strict                      bool
}

func putCommand(env *command.Env) *cobra.Command {
	var opts putOptions
	cmd := &cobra.Command{
		Use:     "put NAMESPACE KEY [FILE|-]",
		Aliases: []string{"set"},
		Short:   "Write the value of a key, from a file, standard input (-) or --value",
		Long: `Write the value of a key, byte for byte, and print the new revision.

Without --type, the extensions .json, .yaml, .yml and .txt set the media type. Standard
input and other files keep the key's current media type; a new key gets
application/octet-stream. --value is plain text, unless the key is JSON or YAML and the
value parses as that.

put warns about a file that doesn't parse, by its media type or else by the key's
extension, about a YAML number such as 0755, and about an empty file over one with fields.
--strict refuses such a value with exit status 2.
--dry-run also warns if the key would break a render of its folder, or if a ConfigSet
manages it. With --strict, a broken render gives exit status 2.`,
		Example: `  conclave put pay db/url --value postgres://db
  conclave put pay app.json app.json --if-match 42 --strict
  conclave put pay app.json - --type application/json --if-absent < app.json`,
		ValidArgsFunction: env.CompleteKeyAndFile,
		RunE:              command.RunE(env, runPut, &opts, &opts.namespace, &opts.key, &opts.file),
	}
	cmd.Flags().StringVar(&opts.value, "value", "", "the value, instead of a file")
	cmd.Flags().StringVar(&opts.Type, "type", "", "media type, such as application/json")
	command.IfMatchFlag(cmd, &opts.ifMatch)
	command.IdempotencyFlag(cmd, &opts.IdempotencyKey)
	command.StrictFlag(cmd, &opts.strict)
	cmd.Flags().BoolVar(&opts.IfAbsent, "if-absent", false, "write only if the key doesn't exist")
	cmd.Flags().BoolVar(&opts.DryRun, "dry-run", false, "check the write without applying it, and print the store's current revision")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "idempotency-key")
	cmd.MarkFlagsMutuallyExclusive("if-match", "if-absent")
	return cmd
}

// runPut chooses the media type, as the command's help describes, and writes the value.
func runPut(ctx context.Context, env *command.Env, opts *putOptions) (err error) {
	p := &putter{Env: env, putOptions: opts}
	if p.source, err = command.ReadValue(env, opts.file, opts.value); err != nil {
		return err
	}
	if p.key != command.Trim(p.key) {
		env.Warnf("key %q starts or ends with white space", p.key)
	}
	p.IfRevision, p.IfExists = opts.ifMatch.Revision, opts.ifMatch.Exists
	// The first source of a media type wins: --type, --value, the file's extension, and the key's current type.
	switch byName, hasKnownExtension := exchange.TypeByExtension(p.source.Name); {
	case p.Type != "":
	case env.Changed("value"):
		p.Type = textType
		// KeepType makes the node keep a JSON or YAML type if the value parses as that.
		p.KeepType = true
		if p.strict {
			return env.Write(ctx, p.sendStrictValue)
		}
	case hasKnownExtension:
		p.Type = byName
	case p.IfAbsent:
		// Only a new key can be written, so there is no current type to keep.
		p.Type = binaryType
	default:
		return env.Write(ctx, p.sendWithCurrentType)
	}
	return env.Write(ctx, func(w command.Conn) (uint64, error) { return p.send(w, p.PutOptions) })
}

// send checks the value and writes it.
func (p *putter) send(w command.Conn, o client.PutOptions) (uint64, error) {
	if o.Type != p.checkedType {
		p.checkedType = o.Type
		if p.strict && !o.DryRun && !exchange.HasSyntax(p.key, o.Type) {
			p.Warnf("--strict has no effect on the media type %s; for JSON or YAML, pass --type", o.Type)
		}
		if err := p.CheckValue(p.source.Name, p.key, p.source.Data, o.Type, p.strict); err != nil {
			return 0, err
		}
	}
	if p.strict {
		file := document.Part{Key: p.key, MediaType: o.Type, Value: p.source.Data}
		if err := p.ReadAndRefuseEmptying(w.Ctx, w.Client, p.namespace, file); err != nil {
			return 0, err
		}
	}
	put := func(w command.Conn) (uint64, error) { return w.Put(w.Ctx, p.namespace, p.key, p.source.Data, o) }
	if o.DryRun {
		revision, err := put(w)
		if err == nil && p.strict {
			err = p.checkRenders(w, o.Type)
		}
		return revision, err
	}
	return p.WithKey(&o.IdempotencyKey, put)(w)
}

// sendStrictValue writes --value under --strict. It refuses a value that isn't valid for the key's JSON or YAML
// media type, because the node would store it as plain text.
func (p *putter) sendStrictValue(w command.Conn) (uint64, error) {
	o := p.PutOptions
	switch entry, err := w.Get(w.Ctx, p.namespace, p.key, client.ReadOptions{}); {
	case err == nil && textfile.SyntaxOf(entry.Type) != textfile.Other:
		if err := p.CheckValue(p.source.Name, p.key, p.source.Data, entry.Type, true); err != nil {
			return 0, err
		}
		if err := p.RefuseEmptying(entry,
			document.Part{Key: p.key, MediaType: entry.Type, Value: p.source.Data}); err != nil {
			return 0, err
		}
		// The value was checked above, so send needn't check it again as text.
		p.checkedType = o.Type
	// If the key is new or the user may not read it, there is no known type to check against, and the write goes
	// ahead.
	case err != nil && !errors.Is(err, client.ErrNotFound) && !command.Denied(err):
		return 0, err
	}
	return p.send(w, o)
}

// checkRenders returns ErrStrict if the put would break a render. The preceding dry run has printed the reason.
func (p *putter) checkRenders(w command.Conn, mediaType string) error {
	put := client.Operation{Op: client.OpPut, Key: p.key, Value: p.source.Data, Type: mediaType}
	result, err := w.Check(w.Ctx, client.Txn{Namespace: p.namespace, Then: []client.Operation{put}})
	switch {
	// The node is too old for the check, or JSON escapes made the request too large.
	case errors.Is(err, client.CodeNoEndpoint), errors.Is(err, client.CodeTooLarge):
		p.Warnf("the node didn't check the renders of the key's folder")
		return nil
	case err == nil && !result.OK():
		return command.ErrStrict
	}
	return err
}

// sendWithCurrentType writes the value with the key's current media type. The write requires the
// revision that was read, so it can't undo a concurrent change of the type.
func (p *putter) sendWithCurrentType(w command.Conn) (uint64, error) {
	for races := 0; ; races++ {
		entry, err := w.Get(w.Ctx, p.namespace, p.key, client.ReadOptions{})
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return 0, err
		}
		o := p.PutOptions
		o.Type = binaryType
		// Keep the key's type, unless that would label invalid UTF-8 as UTF-8 text.
		if entry != nil && (entry.Type != textType || utf8.Valid(p.source.Data)) {
			o.Type = entry.Type
		}
		// After an unknown outcome, the advice prints RepeatFlags, with which the user can resend this exact
		// request.
		p.RepeatFlags = " --type '" + strings.ReplaceAll(o.Type, "'", `'\''`) + "'"
		switch {
		case o.IdempotencyKey != "":
			return p.sendWithUserKey(w, o)
		// Add no condition if the user gave a revision, if --if-match '*' found no key, or on the last attempt.
		case o.IfRevision != 0, o.IfExists && entry == nil, races == typeRacesMax:
			return p.send(w, o)
		case entry == nil:
			o.IfAbsent = true
			p.RepeatFlags += " --if-absent"
		default:
			o.IfRevision, o.IfExists = entry.Revision, false
			p.RepeatFlags += fmt.Sprintf(" --if-match %d", entry.Revision)
		}
		if revision, err := p.send(w, o); !errors.Is(err, client.ErrChanged) || errors.Is(err, client.ErrOutcomeUnknown) {
			return revision, err
		}
	}
}

// sendWithUserKey writes with the user's --idempotency-key. Nodes recognize a repeated command only if it sends
// the same request, so the write gets no added condition.
func (p *putter) sendWithUserKey(w command.Conn, o client.PutOptions) (uint64, error) {
	revision, err := p.send(w, o)
	if !errors.Is(err, client.CodeIdempotencyKeyReused) {
		return revision, err
	}
	// An earlier run sent a different request with this idempotency key, perhaps because the stored key had
	// another media type then. Try each type that the run could have chosen. The matching request gets that
	// run's result.
	types, seen := []string{binaryType}, 0
	for version, err := range w.History(w.Ctx, p.namespace, p.key, client.ReadOptions{}) {
		seen++
		if err != nil || seen > replayVersionsMax {
			break
		}
		if !version.Deleted && !slices.Contains(types, version.Entry.Type) {
			types = append(types, version.Entry.Type)
		}
	}
	for _, o.Type = range types {
		if revision, err = w.Put(w.Ctx, p.namespace, p.key, p.source.Data,
			o); !errors.Is(err, client.CodeIdempotencyKeyReused) {
			break
		}
	}
	return revision, err
}
