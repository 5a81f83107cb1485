package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// searchKeysMax limits the matching keys that a search holds in memory.
	searchKeysMax = 10_000
	// An excerpt has up to excerptRunes characters of a line. In a longer line, it starts excerptLead before the match.
	excerptRunes = 100
	excerptLead  = 30
)

var errTooManyMatches = fmt.Errorf("more than %d keys match, so the list is incomplete; search for a longer text",
	searchKeysMax)

type searchOptions struct{ text string }

func searchCommand(env *command.Env) *cobra.Command {
	var opts searchOptions
	return &cobra.Command{
		Use:   "search TEXT",
		Short: "Find a text in the keys and values of all namespaces",
		Long: `List the keys whose name or value contains TEXT, ignoring case, in every namespace that you
may read. Each key comes with its first matching line. Sensitive and binary values are
neither searched nor shown. --timeout applies to each namespace.

If nothing matches, the exit status is 3.`,
		Example: "  conclave search kafka-1.internal:9092",
		RunE:    command.RunE(env, runSearch, &opts, &opts.text),
	}
}

// searchMatch is a key whose name or value contains the text.
type searchMatch struct {
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
	// Line is the first matching line of the value, and Excerpt is its text. Both are unset if only the name matches.
	Line    int    `json:"line,omitempty"`
	Excerpt string `json:"excerpt,omitempty"`
}

func (m searchMatch) row() string {
	if m.Line == 0 {
		return fmt.Sprintf("%s\t%s\t-", m.Namespace, m.Key)
	}
	return fmt.Sprintf("%s\t%s\t%d: %s", m.Namespace, m.Key, m.Line, m.Excerpt)
}

// searchRun holds the state of one search.
type searchRun struct {
	client  *client.Client
	text    string
	matches []searchMatch
	// partial lists the namespaces of which the caller may not read all keys.
	partial []string
}

func runSearch(ctx context.Context, env *command.Env, opts *searchOptions) error {
	if opts.text == "" || len(opts.text) > config.MaxSearchBytes || !utf8.ValidString(opts.text) {
		return fmt.Errorf("TEXT must be 1 to %d bytes of UTF-8", config.MaxSearchBytes)
	}
	listCtx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	namespaces, err := c.Namespaces(listCtx, client.ReadOptions{})
	if err != nil {
		return err
	}
	r := &searchRun{client: c, text: opts.text}
	// Search one namespace at a time, because a node runs only two searches at once.
	for _, usage := range namespaces {
		searchCtx, stop := context.WithTimeout(ctx, env.Timeout)
		err = r.searchNamespace(searchCtx, usage)
		stop()
		if err != nil {
			err = fmt.Errorf("the search stopped in namespace %s: %w", usage.Namespace, err)
			break
		}
	}
	if len(r.partial) > 0 {
		env.Warnf("you may not read all keys of these namespaces, so only the keys that your rules name were searched: %s",
			strings.Join(r.partial, ", "))
	}
	if len(r.matches) > 0 {
		return errors.Join(err, command.ShowTable(env, "NAMESPACE\tKEY\tLINE", r.matches, searchMatch.row))
	}
	if err != nil {
		return err
	}
	env.Notef("no key or value that you may read has this text; namespaces searched: %d", len(namespaces))
	return exitError(exitNotFound)
}

// searchNamespace adds the matches among the keys of a namespace that the caller may read.
func (r *searchRun) searchNamespace(ctx context.Context, usage client.NamespaceUsage) error {
	scopes := []string{""}
	if usage.UsageHidden { // A node hides the usage unless the caller may read all keys.
		me, err := r.client.WhoAmI(ctx, usage.Namespace)
		if err != nil {
			return err
		}
		scopes = readableScopes(me.Grants)
		r.partial = append(r.partial, usage.Namespace)
	}
	// env.Sensitive would also hide the values under the same prefix of other namespaces.
	var sensitive client.Sensitive
	ctx = client.WithSensitive(ctx, &sensitive)
	for _, scope := range scopes {
		if !isPrefixScope(scope) {
			if err := r.searchKey(ctx, usage.Namespace, scope, &sensitive); err != nil {
				return err
			}
			continue
		}
		list := client.ListOptions{Prefix: scope, Search: r.text, Values: true, Limit: config.MaxListLimit}
		for page, err := range r.client.Pages(ctx, usage.Namespace, list) {
			if err != nil {
				return err
			}
			for _, entry := range page.Entries {
				if len(r.matches) >= searchKeysMax {
					return errTooManyMatches
				}
				r.matches = append(r.matches, r.matchOf(usage.Namespace, &entry, &sensitive))
			}
		}
	}
	return nil
}

// searchKey searches one key. A node can't do that, because its search needs the permission on a whole prefix.
func (r *searchRun) searchKey(ctx context.Context, namespace, key string, sensitive *client.Sensitive) error {
	entry, err := r.client.Get(ctx, namespace, key, client.ReadOptions{})
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	match := r.matchOf(namespace, entry, sensitive)
	if match.Line > 0 || strings.Contains(foldCase(key), foldCase(r.text)) {
		r.matches = append(r.matches, match)
	}
	return nil
}

// matchOf returns an entry's match, with a line if the value has the text and may be shown.
func (r *searchRun) matchOf(namespace string, entry *client.Entry, sensitive *client.Sensitive) searchMatch {
	match := searchMatch{Namespace: namespace, Key: entry.Key}
	if sensitive.Covers(namespace, entry.Key) || !utf8.Valid(entry.Value) {
		return match
	}
	value := string(entry.Value)
	before, _, found := strings.Cut(foldCase(value), foldCase(r.text))
	if !found {
		return match
	}
	match.Line = strings.Count(before, "\n") + 1
	line := strings.SplitN(value, "\n", match.Line+1)[match.Line-1]
	// Folding keeps the number of characters, but not the number of bytes.
	column := utf8.RuneCountInString(before[strings.LastIndex(before, "\n")+1:])
	match.Excerpt = excerpt([]rune(line), column)
	return match
}

// excerpt returns the part of a line around a column, with single spaces instead of other white space.
func excerpt(line []rune, column int) string {
	start := max(0, min(column-excerptLead, len(line)-excerptRunes))
	end := min(len(line), start+excerptRunes)
	text := strings.Join(strings.Fields(string(line[start:end])), " ")
	if start > 0 {
		text = "..." + text
	}
	if end < len(line) {
		text += "..."
	}
	return text
}

// foldCase removes differences of case, as a node's search does.
func foldCase(text string) string {
	return strings.Map(func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }, text)
}

// readableScopes returns the keys and prefixes that grants allow to read. They are sorted, and don't overlap.
func readableScopes(grants []access.Grant) (scopes []string) {
	var granted []string
	for _, grant := range grants {
		if slices.Contains(grant.May, access.Read) {
			granted = append(granted, grant.Keys...)
		}
	}
	slices.Sort(granted)
	for _, scope := range slices.Compact(granted) {
		covers := func(wider string) bool { return isPrefixScope(wider) && strings.HasPrefix(scope, wider) }
		if !slices.ContainsFunc(scopes, covers) {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// isPrefixScope reports whether an element of a rule's keys is a prefix, and not a single key.
func isPrefixScope(scope string) bool { return scope == "" || strings.HasSuffix(scope, "/") }
