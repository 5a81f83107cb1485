package command

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ExactArgs requires n arguments. want describes them in the error.
func ExactArgs(n int, want string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) != n {
			return fmt.Errorf("wrong number of arguments (%d): expected %s", len(args), want)
		}
		return nil
	}
}

// ErrUsage marks a mistake in the command line that only the store's content has shown. Like an error before the
// command connects, it has the exit status of invalid usage.
var ErrUsage = errors.New("invalid usage")

type usageError struct{ error }

func (usageError) Unwrap() error { return ErrUsage }

// UsageErrorf returns an ErrUsage with a message.
func UsageErrorf(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// ErrArgumentMissing reports a missing argument. Wrap it after the argument's name, as in "KEY is missing".
var ErrArgumentMissing = errors.New("is missing")

// ArgsFromUsage requires the arguments that cmd.Use names before its first flag. Those in brackets are optional.
func ArgsFromUsage(cmd *cobra.Command, args []string) error {
	usage := strings.TrimPrefix(cmd.UseLine(), cmd.CommandPath()+" ")
	var names []string
	for _, name := range strings.Fields(cmd.Use)[1:] {
		if strings.HasPrefix(name, "--") {
			break
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		usage = "only flags"
	}
	if len(args) > len(names) {
		if cmd.Flags().Changed("value") {
			// The extra words are probably a part of the value, which may be a password.
			return errors.New("too many arguments; put quotes around a --value that has spaces")
		}
		extra, remedy := args[len(names)], ""
		if strings.HasSuffix(extra, "/") && cmd.Flag("prefix") != nil && !cmd.Flag("prefix").Changed {
			remedy = "; for a prefix, use --prefix " + ShellWord(extra)
		}
		usage = strings.TrimSuffix(usage, " [flags]")
		return argumentError{fmt.Errorf("unexpected argument %q: expected %s%s", extra, usage, remedy)}
	}
	for _, name := range names[len(args):] {
		if !strings.HasPrefix(name, "[") {
			return fmt.Errorf("%s %w: expected %s", name, ErrArgumentMissing, strings.TrimSuffix(usage, " [flags]"))
		}
	}
	return nil
}

// ExplainFlag replaces the errors of Go's number and duration parsers with the expected form.
// It also says what replaces an unknown flag, or how to pass an argument that starts with a dash.
func ExplainFlag(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		if explained := explainUnknownFlag(cmd, unknown); explained != nil {
			return explained
		}
	}
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return err
	}
	expected, known := map[string]string{
		"duration": "a number with the unit ms, s, m, h or d, such as 10s or 168h",
		"uint64":   "a whole number, 0 or more",
		"int":      "a whole number",
		"bool":     "true, false or no value",
	}[invalid.GetFlag().Value.Type()]
	if !known {
		return err
	}
	return fmt.Errorf("--%s %q: expected %s", invalid.GetFlag().Name, invalid.GetValue(), expected)
}

// maxQuotedFlagBytes limits an unknown flag that an error repeats, if it may be a value. A longer value may be a
// password.
const maxQuotedFlagBytes = 6

// explainUnknownFlag returns a more helpful error than pflag's, or nil if it has no better error.
func explainUnknownFlag(cmd *cobra.Command, unknown *pflag.NotExistError) error {
	letters := unknown.GetSpecifiedShortnames() // the text after a single dash
	isGitMessageFlag := unknown.GetSpecifiedName() == "message" || letters == "m"
	if isGitMessageFlag && cmd.Flag("reason") != nil {
		return errors.New("there is no flag -m or --message; to record why you write, use --reason")
	}
	typed := "--" + unknown.GetSpecifiedName()
	if letters != "" {
		typed = "-" + flagName(letters)
	}
	if hint := flagHint(cmd, flagName(typed)); hint != "" {
		return fmt.Errorf("unknown flag: %s\n%s", typed, hint)
	}
	if letters == "" {
		return nil
	}
	word := ShellWord("-" + letters)
	if cmd.Flag("value") != nil {
		// Only a negative number is likely to be the value. After --value, a mistaken flag would be stored.
		isNumber := letters[0] >= '0' && letters[0] <= '9'
		switch {
		case len(letters) > maxQuotedFlagBytes:
			return argumentError{errors.New("unknown flag with a single dash")}
		case isNumber:
			return argumentError{fmt.Errorf("unknown flag %s; to pass it as the value, use --value %[1]s", word)}
		}
		return argumentError{fmt.Errorf("unknown flag %s", word)}
	}
	return fmt.Errorf("unknown flag %s; to pass it as an argument, put the flags first, then -- and the arguments", word)
}

// exclusionError matches cobra's error for two mutually exclusive flags, and captures their names.
var exclusionError = regexp.MustCompile(`^if any flags in the group .* \[(\S+) (\S+)\] were all set$`)

// explainExclusion rewords cobra's error for mutually exclusive flags, which has no type.
func explainExclusion(err error) string {
	return exclusionError.ReplaceAllString(err.Error(), "use either --$1 or --$2, not both")
}

// Group makes cmd the parent of children. Without a subcommand, it prints its help.
func Group(cmd *cobra.Command, children ...*cobra.Command) *cobra.Command {
	cmd.DisableFlagsInUseLine = true
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		var names []string
		for _, child := range cmd.Commands() {
			if child.IsAvailableCommand() {
				names = append(names, child.Name())
			}
		}
		return fmt.Errorf("unknown command %q for %q; use one of: %s", args[0], cmd.CommandPath(), strings.Join(names, ", "))
	}
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(children...)
	return cmd
}

// Action is the type of cobra's RunE.
type Action = func(*cobra.Command, []string) error

// RunE adapts a run function to cobra. It stores the positional arguments in fields, in order, and calls run.
// For "get NAMESPACE KEY", the fields are &opts.namespace and &opts.key.
func RunE[E, O any](env E, run func(context.Context, E, *O) error, opts *O, fields ...*string) Action {
	return func(cmd *cobra.Command, args []string) error {
		for i := range min(len(args), len(fields)) {
			*fields[i] = args[i]
		}
		return run(cmd.Context(), env, opts)
	}
}
