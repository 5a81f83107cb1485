package cli

import (
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/format/filepatch"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// patchAttemptsMax limits how often --if-match '*' starts again after a concurrent write.
const patchAttemptsMax = 8

// patchFile patches a YAML, properties or dotenv file with a read and a conditional write.
// For any other value it returns notPatchable, the node's error.
func patchFile(env *command.Env, w command.Conn, opts *patchOptions, patch []byte, notPatchable error) (uint64, error) {
	var read client.ReadOptions
	// A repeated command must send the same value as the first one, so it reads the revision in --if-match.
	if opts.IdempotencyKey != "" {
		read.Revision = opts.IfRevision
	}
	for attempt := 1; ; attempt++ {
		entry, err := w.Get(w.Ctx, opts.namespace, opts.key, read)
		// History no longer has that revision, but the key's current value may still be the same one.
		if read.Revision != 0 && errors.Is(err, client.CodePruned) {
			entry, err = w.Get(w.Ctx, opts.namespace, opts.key, client.ReadOptions{})
		}
		if err != nil {
			return 0, err
		}
		file := document.Part{Key: opts.key, MediaType: entry.Type, Value: entry.Value}
		if !filepatch.Supports(file) {
			return 0, notPatchable
		}
		value, err := filepatch.Apply(file, patch)
		if err != nil {
			return 0, fmt.Errorf("key %q was not changed: %w\nChange it in an editor with: %s edit %s %s%s",
				opts.key, err, env.ProgramName(), command.ShellWord(opts.namespace), command.ShellWord(opts.key),
				command.ConnectionFlags(env))
		}
		put := client.PutOptions{
			Type:           entry.Type,
			IfRevision:     opts.IfRevision,
			DryRun:         opts.DryRun,
			IdempotencyKey: opts.IdempotencyKey,
		}
		// IfExists stands for --if-match '*'. Still require the revision that was read, or a concurrent write
		// would be lost.
		if opts.IfExists {
			put.IfRevision = entry.Revision
		}
		revision, err := w.Put(w.Ctx, opts.namespace, opts.key, value, put)
		lostRace := opts.IfExists && errors.Is(err, client.ErrChanged) && !errors.Is(err, client.ErrOutcomeUnknown)
		if !lostRace || attempt == patchAttemptsMax {
			return revision, err
		}
	}
}
