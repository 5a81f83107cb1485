package command

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

// RevisionFlag adds --at, --revision and --release.
func RevisionFlag(env *Env, cmd *cobra.Command, o *client.ReadOptions) {
	AtFlags(env, cmd, &o.Revision, "read at this revision or time")
	ReleaseFlag(cmd, &o.Release, "release", "revision", "read this release instead of the latest revision")
	cmd.MarkFlagsMutuallyExclusive("release", "at")
}

// ReadFlags adds the consistency flags.
func ReadFlags(cmd *cobra.Command, o *client.ReadOptions) {
	flags := cmd.Flags()
	flags.StringVar((*string)(&o.Consistency), "consistency", "",
		"linear (default), session (with --min-revision), bounded (with --max-staleness) or local (needs no quorum)")
	flags.Uint64Var(&o.MinRevision, "min-revision", 0, "wait until the node has reached this revision")
	flags.DurationVar(&o.MaxStaleness, "max-staleness", 0, "maximum age of the result, such as 2s")
	cmd.MarkFlagsMutuallyExclusive("min-revision", "max-staleness")
	CompleteFlag(cmd, "consistency", cobra.FixedCompletions(
		[]string{"linear", "session", "bounded", "local"}, cobra.ShellCompDirectiveNoFileComp))
}

// IfMatch is the value of --if-match.
type IfMatch struct {
	// Revision is the required revision, or 0.
	Revision uint64
	// Exists is set for '*', which accepts any revision.
	Exists bool
}

// Set implements pflag.Value. It also accepts an ETag, which is a revision in quotes.
func (c *IfMatch) Set(text string) error {
	if text == "*" {
		*c = IfMatch{Exists: true}
		return nil
	}
	revision, err := strconv.ParseUint(strings.Trim(text, `"`), 10, 64)
	switch {
	case err != nil:
		return errors.New("expected a revision, or '*' for any revision")
	case revision == 0:
		return errors.New("no key has this revision; to create a key only if it is absent, use put --if-absent")
	}
	*c = IfMatch{Revision: revision}
	return nil
}

func (c *IfMatch) String() string {
	switch {
	case c.Exists:
		return "*"
	case c.Revision != 0:
		return strconv.FormatUint(c.Revision, 10)
	}
	return ""
}

// Type implements pflag.Value.
func (c *IfMatch) Type() string { return "REVISION" }

// IfMatchFlag adds --if-match.
func IfMatchFlag(cmd *cobra.Command, condition *IfMatch) {
	cmd.Flags().Var(condition, "if-match", "require this current revision; '*' accepts any existing revision")
	CompleteFlag(cmd, "if-match", cobra.NoFileCompletions)
}

// IdempotencyFlag adds --idempotency-key.
func IdempotencyFlag(cmd *cobra.Command, key *string) {
	cmd.Flags().StringVar(key, "idempotency-key", "",
		"unique ID of this write, 1 to 255 characters; a retry within ten minutes returns the first result")
}

// CompleteFlag sets the completion of a flag's value.
func CompleteFlag(cmd *cobra.Command, flag string, values cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, values); err != nil {
		panic("conclave: " + err.Error()) // a programming error, such as an undeclared flag
	}
}

// ReleaseName is the value of a flag that names a release. It refuses an empty
// name, because an unset shell variable must not select the live keys.
type ReleaseName string

// Set implements pflag.Value.
func (n *ReleaseName) Set(text string) error {
	*n = ReleaseName(Trim(text))
	if *n == "" {
		return errors.New("expected the name of a release")
	}
	return nil
}

func (n *ReleaseName) String() string { return string(*n) }

// Type implements pflag.Value.
func (n *ReleaseName) Type() string { return "string" }

// ReleaseFlag adds a flag that names a release. revisionFlag is the name of the flag that it excludes.
func ReleaseFlag(cmd *cobra.Command, name *string, flag, revisionFlag, usage string) {
	cmd.Flags().Var((*ReleaseName)(name), flag, usage)
	cmd.MarkFlagsMutuallyExclusive(flag, revisionFlag)
}
