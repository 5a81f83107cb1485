package command

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file finds the hint for a wrong guess in the table remedy.Habits.

// argumentError marks an error in the number or the meaning of a command's arguments.
type argumentError struct{ error }

func (e argumentError) Unwrap() error { return e.error }

// unknownCommand matches cobra's error for an unknown command, which has no type. It captures the command.
var unknownCommand = regexp.MustCompile(`^unknown command "([^"]*)" for .*`)

// ExplainGuess returns the message for an error, followed by the command that the user probably wants. args is the
// whole command line.
func ExplainGuess(called *cobra.Command, args []string, err error) string {
	message := Message(err)
	var hint string
	unknown := unknownCommand.FindStringSubmatch(message)
	switch {
	case unknown != nil:
		hint = commandHint(called, unknown[1], args)
		if hint != "" {
			message = unknown[0] // Drop cobra's suggestions, which go by the spelling alone.
		}
	case called.HasParent() && hasWrongArguments(called, err):
		hint = remedy.Hint(remedy.Command, scopeOf(called.Parent()), called.Name())
	}
	lines := []string{message, swallowedFlagHint(called, args), fillHint(called, hint)}
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n")
}

// hasWrongArguments reports whether an error shows that the user doesn't know the command's form.
func hasWrongArguments(called *cobra.Command, err error) bool {
	if errors.Is(err, ErrArgumentMissing) || errors.As(err, new(argumentError)) {
		return true
	}
	// etcdctl's --prefix takes no value.
	if errors.As(err, new(*pflag.ValueRequiredError)) {
		return true
	}
	// The other tools have one path, where these commands have a namespace and a key or prefix.
	hasPath := strings.Contains(called.Flags().Arg(0), "/") && errors.Is(err, client.CodeInvalid)
	getsPrefix := called.Name() == "get" && strings.HasSuffix(called.Flags().Arg(1), "/")
	return hasPath || getsPrefix
}

// commandHint returns the hint for an unknown subcommand of parent, or "".
func commandHint(parent *cobra.Command, word string, args []string) string {
	hint := remedy.Hint(remedy.Command, scopeOf(parent), word)
	rest := args[slices.Index(args, word)+1:]
	if word != "kv" || len(rest) == 0 {
		return hint
	}
	// In "kv get -recurse", the later words say more.
	for _, arg := range rest[1:] {
		flagHint := remedy.Hint(remedy.Flag, rest[0], flagName(arg))
		if strings.HasPrefix(arg, "-") && strings.Contains(flagHint, "{conclave}") {
			return flagHint
		}
	}
	return cmp.Or(remedy.Hint(remedy.Command, scopeOf(parent), rest[0]), hint)
}

// flagName returns a flag without its dashes and its value.
func flagName(arg string) string {
	name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
	return name
}

// swallowedFlagHint explains a long flag with one dash that parses as a short flag, as -output does as -o utput.
func swallowedFlagHint(called *cobra.Command, args []string) string {
	for _, arg := range args {
		if arg == "--" {
			break
		}
		name := flagName(arg)
		isLongFlag := strings.HasPrefix(arg, "-"+name) && called.Flag(name) != nil
		if isLongFlag && called.Flags().ShorthandLookup(name[:1]) != nil {
			return twoDashesHint(name)
		}
	}
	return ""
}

func twoDashesHint(name string) string { return fmt.Sprintf("Write --%s with two dashes.", name) }

// flagHint returns the hint for a flag that cmd doesn't know in this spelling, or "".
func flagHint(cmd *cobra.Command, name string) string {
	if cmd.Flag(name) != nil {
		return twoDashesHint(name)
	}
	hint := remedy.Hint(remedy.Flag, scopeOf(cmd), name)
	if hint != "" {
		return fillHint(cmd, hint)
	}
	if (name == "y" || name == "force") && cmd.Flag("yes") != nil {
		return "To skip the question, pass --yes."
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	closest := remedy.Closest(name, names)
	if closest == "" || len(name) < 3 {
		return ""
	}
	return "Did you mean --" + closest + "?"
}

// scopeOf names a command as the table does: "conclave" for the root, and otherwise as in "schema set".
func scopeOf(cmd *cobra.Command) string {
	if !cmd.HasParent() {
		return "conclave"
	}
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().CommandPath()+" ")
}

// fillHint replaces the placeholders of a hint. It inserts no argument, because a misplaced one may be a password.
func fillHint(cmd *cobra.Command, hint string) string {
	usage := strings.TrimSuffix(cmd.UseLine(), " [flags]")
	return strings.NewReplacer("{conclave}", cmd.Root().DisplayName(), "{usage}", usage).Replace(hint)
}
