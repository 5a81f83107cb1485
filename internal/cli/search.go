package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// searchKeysMax limits the matching keys that a search holds in memory.
const searchKeysMax = 10_000

var errTooManyMatches = fmt.Errorf("more than %d keys match, so the list is incomplete; search for a longer text",
	searchKeysMax)

type searchOptions struct{ text string }

func searchCommand(env *command.Env) *cobra.Command {
	var opts searchOptions
	return &cobra.Command{
		Use:   "search TEXT",
		Short: "Find a text in the keys and values of all namespaces",
		Long: `List the keys whose name or value contains TEXT, ignoring case, in every namespace that you
may read. Each key comes with its first matching line. A file also matches as its readers
get it: in any encoding, without escapes, and with dotted names such as db.pool=8.

If a key no longer matches, but a channel still serves a version that does, search lists
the key with that channel. It doesn't read other releases.

search names what it couldn't read fully, such as sensitive and encrypted values. It downloads
all values, and --timeout applies to each request. If nothing matches, the exit status is 3.`,
		Example: "  conclave search kafka-1.internal:9092",
		RunE:    command.RunE(env, runSearch, &opts, &opts.text),
	}
}

// searchMatch is a key whose name or value contains the text.
type searchMatch struct {
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
	// Channel and Release are set if the match is in a release that a channel serves, and not in the live key.
	Channel string `json:"channel,omitempty"`
	Release string `json:"release,omitempty"`
	// Line is the first matching line of the value, and Excerpt is its text. Both are unset if only the name matches.
	Line    int    `json:"line,omitempty"`
	Excerpt string `json:"excerpt,omitempty"`
}

// name returns the key, with the channel that serves the matching version.
func (m searchMatch) name() string {
	if m.Channel == "" {
		return m.Key
	}
	return fmt.Sprintf("%s (channel %s, release %s)", m.Key, m.Channel, m.Release)
}

func (m searchMatch) row() string {
	if m.Line == 0 {
		return fmt.Sprintf("%s\t%s\t-", m.Namespace, m.name())
	}
	return fmt.Sprintf("%s\t%s\t%d: %s", m.Namespace, m.name(), m.Line, m.Excerpt)
}

// searchRun holds the state of one search.
type searchRun struct {
	env    *command.Env
	client *client.Client
	// folded is the text without differences of case.
	folded  string
	matches []searchMatch
	// partial lists the namespaces of which the caller may not read all keys.
	partial []string
	// gaps has the names of the parts that weren't fully searched. Each is a namespace, a slash and a key or channel.
	gaps map[searchGap]map[string]bool

	// The other fields describe the namespace that is being searched.
	sensitive *client.Sensitive
	// liveMatches has the live keys that match.
	liveMatches map[string]bool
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
	r := &searchRun{env: env, client: c, folded: foldCase(opts.text), gaps: map[searchGap]map[string]bool{}}
	for _, usage := range namespaces {
		if err = r.searchNamespace(ctx, usage); err != nil {
			err = fmt.Errorf("the search stopped in namespace %s: %w", usage.Namespace, err)
			break
		}
	}
	if len(r.partial) > 0 {
		env.Warnf("you may not read all keys of these namespaces, so only the keys that your rules name were searched: %s",
			strings.Join(r.partial, ", "))
	}
	for _, gap := range slices.Sorted(maps.Keys(r.gaps)) {
		env.Notef("not fully searched, because %s: %s", gap, listFields(slices.Sorted(maps.Keys(r.gaps[gap]))))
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

// withTimeout makes one request within --timeout.
func withTimeout[T any](ctx context.Context, env *command.Env, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	return request(ctx)
}

// searchNamespace adds the matches among the keys of a namespace that the caller may read.
func (r *searchRun) searchNamespace(ctx context.Context, usage client.NamespaceUsage) error {
	scopes := []string{""}
	if usage.UsageHidden { // A node hides the usage unless the caller may read all keys.
		me, err := withTimeout(ctx, r.env, func(ctx context.Context) (*client.Identity, error) {
			return r.client.WhoAmI(ctx, usage.Namespace)
		})
		if err != nil {
			return err
		}
		scopes = readableScopes(me.Grants)
		r.partial = append(r.partial, usage.Namespace)
	}
	// env.Sensitive would also hide the values under the same prefix of other namespaces.
	r.sensitive, r.liveMatches = new(client.Sensitive), map[string]bool{}
	ctx = client.WithSensitive(ctx, r.sensitive)
	live := searchMatch{Namespace: usage.Namespace}
	for _, scope := range scopes {
		var err error
		if isPrefixScope(scope) {
			err = r.searchPrefix(ctx, live, scope)
			if err == nil {
				err = r.searchChannels(ctx, usage.Namespace, scope)
			}
		} else {
			err = r.searchKey(ctx, live, scope)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// searchChannels searches the releases that the channels within a prefix serve.
func (r *searchRun) searchChannels(ctx context.Context, namespace, scope string) error {
	channels, err := withTimeout(ctx, r.env, func(ctx context.Context) ([]client.Channel, error) {
		return r.client.Channels(ctx, namespace, client.ChannelOptions{Prefix: scope})
	})
	if err != nil {
		return err
	}
	for _, channel := range channels {
		releases := []string{channel.Stable}
		if channel.Rollout != nil && channel.Rollout.State == client.RolloutRunning {
			releases = append(releases, channel.Rollout.Release)
		}
		for _, release := range slices.DeleteFunc(releases, func(name string) bool { return name == "" }) {
			place := searchMatch{Namespace: namespace, Channel: channel.Name, Release: release}
			err := r.searchRelease(ctx, place, scope)
			if command.Denied(err) || errors.Is(err, client.CodeInvalid) {
				r.addGap(gapRelease, namespace, channel.Name)
			} else if err != nil {
				return err
			}
		}
	}
	return nil
}

// searchRelease searches the part of the release in place that is within scope.
func (r *searchRun) searchRelease(ctx context.Context, place searchMatch, scope string) error {
	release, err := withTimeout(ctx, r.env, func(ctx context.Context) (*client.Release, error) {
		return r.client.Release(ctx, place.Namespace, place.Release, client.ReleaseOptions{Prefix: scope})
	})
	// A node lists no prefix that is wider than a release, and describes no release that is wider than scope.
	folders := []string{scope}
	switch {
	case errors.Is(err, client.CodeNoRelease):
	case err != nil:
		return err
	case release.Layers != "":
		folders = release.Layers.List()
	default:
		folders = []string{release.Prefix}
	}
	for _, folder := range folders {
		if err := r.searchDifferences(ctx, place, folder); err != nil {
			return err
		}
	}
	return nil
}

// searchDifferences searches those keys of a release's folder that differ from the live keys. The others would repeat
// the search of the live keys, once for each channel that shares the folder.
func (r *searchRun) searchDifferences(ctx context.Context, place searchMatch, folder string) error {
	ctx, cancel := context.WithTimeout(ctx, r.env.Timeout)
	defer cancel()
	options := client.DiffOptions{Prefix: folder, FromRelease: place.Release}
	for difference, err := range r.client.Diff(ctx, place.Namespace, options) {
		if err == nil && difference.Before != nil {
			err = r.searchEntry(place, difference.Before)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// searchPrefix searches the live keys under a prefix. place names their namespace.
func (r *searchRun) searchPrefix(ctx context.Context, place searchMatch, prefix string) error {
	list := client.ListOptions{Prefix: prefix, Values: true, Limit: config.MaxListLimit}
	for {
		page, err := withTimeout(ctx, r.env, func(ctx context.Context) (*client.Page, error) {
			return r.client.List(ctx, place.Namespace, list)
		})
		if err != nil {
			return err
		}
		for _, entry := range page.Entries {
			if err := r.searchEntry(place, &entry); err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		list.Cursor = page.Next
	}
}

// searchKey searches one live key, for a caller who may not list its folder.
func (r *searchRun) searchKey(ctx context.Context, place searchMatch, key string) error {
	entry, err := withTimeout(ctx, r.env, func(ctx context.Context) (*client.Entry, error) {
		return r.client.Get(ctx, place.Namespace, key, client.ReadOptions{})
	})
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	return r.searchEntry(place, entry)
}

// searchEntry adds an entry to the matches if its name or value has the text, and otherwise notes any gap.
func (r *searchRun) searchEntry(match searchMatch, entry *client.Entry) error {
	if r.liveMatches[entry.Key] {
		return nil
	}
	match.Key = entry.Key
	gap := gapSensitive
	if !r.sensitive.Covers(match.Namespace, entry.Key) {
		match.Line, match.Excerpt, gap = findInValue(fileOf(entry), r.folded)
	}
	if match.Line == 0 && !nameMatches(entry.Key, r.folded) {
		r.addGap(gap, match.Namespace, entry.Key)
		return nil
	}
	if len(r.matches) >= searchKeysMax {
		return errTooManyMatches
	}
	r.matches = append(r.matches, match)
	if match.Release == "" {
		r.liveMatches[entry.Key] = true
	}
	return nil
}

func (r *searchRun) addGap(gap searchGap, namespace, name string) {
	if gap == "" {
		return
	}
	if r.gaps[gap] == nil {
		r.gaps[gap] = map[string]bool{}
	}
	r.gaps[gap][namespace+"/"+name] = true
}

// readableScopes returns the keys and prefixes that grants allow to read. They are sorted, and don't overlap.
func readableScopes(grants []access.Grant) (scopes []string) {
	var granted []string
	for _, grant := range grants {
		for _, key := range grant.Keys {
			// A grant may stop at a sensitive prefix, and then doesn't allow to list the folder around it.
			if grant.Covers(access.Need{Right: access.Read, Name: key, Prefix: isPrefixScope(key)}) {
				granted = append(granted, key)
			}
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
