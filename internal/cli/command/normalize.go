package command

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// stringFlagCleaners lists the string flags that are cleaned. The others, such as --value
// and --prefix, are the user's data.
var stringFlagCleaners = map[string]func(string) string{
	"format": NormalizeWord, "consistency": NormalizeWord, "names": NormalizeWord,
	"type": Trim, "token": Trim, "node": Trim, "name": Trim,
	"cluster": Trim, "namespace": Trim, "context": Trim, "service-account": Trim, "as": Trim, "pod-uid": NormalizeWord,
}

// NormalizeFlags makes the flags of cmd and its subcommands accept stray white space, such as
// the CR of a script saved on Windows, and keywords in any letter case.
func NormalizeFlags(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		clean := NormalizeWord
		switch f.Value.Type() {
		case "string":
			clean = stringFlagCleaners[f.Name]
		case "pattern": // File names are case-sensitive.
			clean = Trim
		case "duration":
			clean = normalizeDuration
		case "stringSlice":
			clean = func(text string) string { return strings.Join(SplitList(text), ",") }
			// A flag whose help calls its value `subjects` lists identities, which may contain spaces.
			if placeholder, _ := pflag.UnquoteUsage(f); placeholder == "subjects" {
				clean = normalizeSubjects
			}
			if list, ok := f.Value.(pflag.SliceValue); ok && (f.Name == "endpoint" || f.Name == "ops") {
				f.Value = lastList{f.Value, list}
			}
		case "bool", "stringArray":
			return
		}
		if clean == nil {
			return
		}
		f.Value = normalizedValue{f.Value, clean}
		if f.DefValue == "0s" || f.DefValue == "[]" {
			f.DefValue = "" // help hides these zero values only for pflag's own types
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, child := range cmd.Commands() {
		NormalizeFlags(child)
	}
}

// normalizedValue is a flag value that cleans its text before parsing.
type normalizedValue struct {
	pflag.Value
	clean func(string) string
}

// Set implements pflag.Value.
func (v normalizedValue) Set(text string) error { return v.Value.Set(v.clean(text)) }

// lastList is a list of URLs that a repeated flag replaces. If a wrapper script names one cluster and its user another,
// a joined list would send the request to the wrapper's.
type lastList struct {
	pflag.Value
	list pflag.SliceValue
}

// Set implements pflag.Value.
func (v lastList) Set(text string) error { return errors.Join(v.list.Replace(nil), v.Value.Set(text)) }

// Trim removes surrounding white space, byte order marks and zero-width spaces.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' })
}

// NormalizeWord trims a keyword and makes it lower case.
func NormalizeWord(text string) string { return strings.ToLower(Trim(text)) }

// normalizeSubjects trims the items of a comma-separated list. It doesn't split at spaces, which a team's name
// may contain. A list with CSV quotes is only trimmed at its ends, because a quoted name may contain commas.
func normalizeSubjects(text string) string {
	if strings.Contains(text, `"`) {
		return Trim(text)
	}
	items := strings.Split(text, ",")
	for i := range items {
		items[i] = Trim(items[i])
	}
	return strings.Join(slices.DeleteFunc(items, func(item string) bool { return item == "" }), ",")
}

// leadingDays splits a duration such as "1d12h" into its days, "1", and the rest, "12h".
var leadingDays = regexp.MustCompile(`^([\d.]+)d(\d.*)?$`)

// normalizeDuration converts days, as in 90d or 1d12h, to hours, the largest unit of time.ParseDuration.
func normalizeDuration(text string) string {
	text = NormalizeWord(text)
	if match := leadingDays.FindStringSubmatch(text); match != nil {
		if days, err := strconv.ParseFloat(match[1], 64); err == nil {
			return strconv.FormatFloat(24*days, 'f', -1, 64) + "h" + match[2]
		}
	}
	return text
}

// TrimPath trims a file name, unless a file has exactly that name.
func TrimPath(name string) string {
	if _, err := os.Lstat(name); err == nil {
		return name
	}
	return Trim(name)
}

// SplitList splits a list of URLs at commas and white space.
func SplitList(text string) []string {
	return strings.FieldsFunc(Trim(text), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// WarnIgnored warns about each of the named flags that the user passed.
func (env *Env) WarnIgnored(reason string, names ...string) {
	for _, name := range names {
		if env.Changed(name) {
			env.Warnf("--%s has no effect: %s", name, reason)
		}
	}
}

// WarnUnusedTLS warns about TLS flags if no URL uses HTTPS.
func WarnUnusedTLS(env *Env, urls []string) {
	if !env.kubeRequested() &&
		!slices.ContainsFunc(urls, func(url string) bool { return strings.HasPrefix(strings.ToLower(url), "https:") }) {
		env.WarnIgnored("no URL starts with https://", "ca", "cert", "cert-key")
	}
}
