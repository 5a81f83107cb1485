package repeatedflag

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/internal/system/redact"
)

// listTypes names the types of the flags that collect all their values.
var listTypes = []string{"stringSlice", "stringArray", "pattern"}

// secretFlags names the flags whose values no warning quotes.
var secretFlags = []string{"token"}

// plainWord matches a value that is safe to quote. A URL or a command doesn't match, and may hold a password.
var plainWord = regexp.MustCompile(`^[\w.,:=*%-]*(/[\w.,:=*%-]+)*/?$`)

// Guard records the values of flags while they are parsed. The zero value watches no flag.
type Guard struct {
	// recorders lists the flags that were given, in the order of the command line.
	recorders []*recorder
}

// recorder wraps the value of one flag.
type recorder struct {
	flag.Value
	guard *Guard
	name  string
	// values has each distinct value in the flag's own spelling, so that 60s equals 1m. The one in effect is the last.
	values []string
}

// Set implements flag.Value.
func (r *recorder) Set(text string) error {
	if err := r.Value.Set(text); err != nil {
		return err
	}
	if len(r.values) == 0 {
		r.guard.recorders = append(r.guard.recorders, r)
	}
	value := r.String()
	r.values = slices.DeleteFunc(r.values, func(earlier string) bool { return earlier == value })
	r.values = append(r.values, value)
	return nil
}

// typedRecorder is a recorder for package pflag.
type typedRecorder struct {
	*recorder
	typeName string
}

// Type implements pflag.Value.
func (r typedRecorder) Type() string { return r.typeName }

// boolRecorder is a recorder for a flag of package flag that needs no value.
type boolRecorder struct{ *recorder }

// IsBoolFlag makes package flag accept the flag without a value.
func (boolRecorder) IsBoolFlag() bool { return true }

// WatchCommands watches the flags of a command and its subcommands. Call it once they are all declared.
func (g *Guard) WatchCommands(cmd *cobra.Command) {
	watch := func(f *pflag.Flag) {
		_, isWatched := f.Value.(typedRecorder) // A subcommand may list its parent's flags too.
		if isWatched || slices.Contains(listTypes, f.Value.Type()) {
			return
		}
		f.Value = typedRecorder{&recorder{Value: f.Value, guard: g, name: f.Name}, f.Value.Type()}
		if f.DefValue == "0s" {
			f.DefValue = "" // The help hides this zero value only for pflag's own type.
		}
	}
	cmd.Flags().VisitAll(watch)
	cmd.PersistentFlags().VisitAll(watch)
	for _, child := range cmd.Commands() {
		g.WatchCommands(child)
	}
}

// Parse watches the flags of package flag while it parses args.
func (g *Guard) Parse(flags *flag.FlagSet, args []string) error {
	// The help needs the flags' own types, so a copy does the parsing.
	watched := flag.NewFlagSet(flags.Name(), flags.ErrorHandling())
	watched.SetOutput(flags.Output())
	watched.Usage = flags.Usage
	flags.VisitAll(func(f *flag.Flag) {
		r := &recorder{Value: f.Value, guard: g, name: f.Name}
		if _, isBool := f.Value.(interface{ IsBoolFlag() bool }); isBool {
			watched.Var(boolRecorder{r}, f.Name, f.Usage)
		} else {
			watched.Var(r, f.Name, f.Usage)
		}
	})
	if err := watched.Parse(args); err != nil {
		return err
	}
	return flags.Parse(append([]string{"--"}, watched.Args()...)) // This sets flags.Args.
}

// UseCommas is the advice for a flag that takes a list in one value.
const UseCommas = "to give several, separate them with commas in one value"

// Repeated returns the names of the flags that have dropped a value.
func (g *Guard) Repeated() (names []string) {
	for _, r := range g.recorders {
		if len(r.values) > 1 {
			names = append(names, r.name)
		}
	}
	return names
}

// Warnings returns a warning for each flag that has dropped a value. advice says, by the name of a flag, how to give it
// several values.
func (g *Guard) Warnings(advice map[string]string) (warnings []string) {
	for _, r := range g.recorders {
		last := len(r.values) - 1
		if last == 0 {
			continue
		}
		warning := fmt.Sprintf("--%s is given more than once, and only its last value counts", r.name)
		if dropped := quoteAll(r.name, r.values[:last]); dropped != "" {
			warning += ", not " + dropped
		}
		if advice[r.name] != "" {
			warning += "; " + advice[r.name]
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// quoteAll quotes the values of a flag. It returns "" if one of them may be secret.
func quoteAll(name string, values []string) string {
	var quoted []string
	for _, value := range values {
		hasCredential := redact.Typed([]string{"--" + name, value}).Replace(value) != value
		if hasCredential || slices.Contains(secretFlags, name) || !plainWord.MatchString(value) {
			return ""
		}
		quoted = append(quoted, strconv.Quote(value))
	}
	return strings.Join(quoted, " or ")
}
