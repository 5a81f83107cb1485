package command

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file refuses a prefix that selects other keys than the user means.
//
// The prefix "app" may name the folder app/, or the key app. Any other key that it matches, such as app-prod/pool, is
// a neighbour. A prefix that names neither a folder nor a key, such as "APP_", is meant to match parts of names.
//
// A check is skipped if the caller may not list the keys that it needs.

// CheckJoinedPrefix refuses a prefix that would be glued to the names of a source, as "app" gives appbase/db.yaml. A
// prefix that ends in any separator, such as APP_, is meant that way.
func CheckJoinedPrefix(prefix string, items []exchange.Item) error {
	last, _ := utf8.DecodeLastRuneInString(prefix)
	glued := slices.IndexFunc(items, func(item exchange.Item) bool { return !strings.HasPrefix(item.Key, "/") })
	if glued < 0 || (!unicode.IsLetter(last) && !unicode.IsDigit(last)) {
		return nil
	}
	return UsageErrorf("prefix %q would make keys such as %q; use --prefix %q",
		prefix, prefix+items[glued].Key, prefix+"/")
}

// NeighbourError reports a prefix that also matches a neighbour. It is an ErrUsage.
type NeighbourError struct {
	Prefix, Neighbour string
	// NamesFolder is set if the prefix lacks only its slash. Otherwise it names a key.
	NamesFolder bool
}

func (e *NeighbourError) Error() string {
	text := fmt.Sprintf("prefix %q also matches %q", e.Prefix, e.Neighbour)
	if e.NamesFolder {
		return fmt.Sprintf("%s; for only the folder, write %q", text, e.Prefix+"/")
	}
	return text + "; a prefix can't select just one key, so name a folder, or use get, put or revert"
}

// Unwrap gives the error its exit status.
func (e *NeighbourError) Unwrap() error { return ErrUsage }

// LacksSlash reports whether a prefix ends inside a name, so that it may match a neighbour.
func LacksSlash(prefix string) bool { return prefix != "" && !strings.HasSuffix(prefix, "/") }

// IsNeighbour reports whether a key that starts with prefix is neither that key nor inside that folder.
func IsNeighbour(prefix, key string) bool {
	return LacksSlash(prefix) && key != prefix && !strings.HasPrefix(key, prefix+"/")
}

// CheckPrefix returns a NeighbourError if a prefix matches a neighbour.
func (env *Env) CheckPrefix(
	ctx context.Context, c *client.Client, namespace, prefix string, o client.ReadOptions,
) error {
	if !LacksSlash(prefix) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	// The key and the folder are at most two of the three items.
	page, err := env.probeList(ctx, c, namespace,
		client.ListOptions{ReadOptions: o, Prefix: prefix, Delimiter: "/", Limit: 3})
	if err != nil {
		return UnlessRefused(err)
	}
	names := page.Prefixes
	for _, entry := range page.Entries {
		names = append(names, entry.Key)
	}
	for _, name := range names {
		if IsNeighbour(prefix, name) {
			return env.RefuseNeighbour(ctx, c, namespace, prefix, name, o)
		}
	}
	return nil
}

// RefuseNeighbour returns a NeighbourError for a neighbour that the caller has found, if the prefix names a folder or
// a key at one of the given points.
func (env *Env) RefuseNeighbour(
	ctx context.Context, c *client.Client, namespace, prefix, neighbour string, points ...client.ReadOptions,
) error {
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	for _, name := range []string{prefix + "/", prefix} {
		for _, o := range points {
			page, err := env.probeList(ctx, c, namespace, client.ListOptions{ReadOptions: o, Prefix: name, Limit: 1})
			if UnlessRefused(err) != nil {
				return err
			}
			if err == nil && len(page.Entries) > 0 && !IsNeighbour(prefix, page.Entries[0].Key) {
				return &NeighbourError{Prefix: prefix, Neighbour: neighbour, NamesFolder: name != prefix}
			}
		}
	}
	return nil
}

// UnlessRefused drops the error of a listing that the store refuses. The command's own request then either works, or
// has the better message.
func UnlessRefused(err error) error {
	if Denied(err) || IsPermanentRejection(err) {
		return nil
	}
	return err
}

// WarnOfNeighbour is CheckPrefix for a command that only shows keys, each with its whole name.
func (env *Env) WarnOfNeighbour(ctx context.Context, c *client.Client, namespace, prefix string, o client.ReadOptions) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := env.CheckPrefix(ctx, c, namespace, prefix, o); errors.Is(err, ErrUsage) {
		env.Warnf("%v", err)
	}
}

// CheckRenderPrefixes returns a NeighbourError if a render's prefix or overlay matches a neighbour. A failed listing
// refuses nothing, so that a document which a node has served stays usable without a quorum.
func (env *Env) CheckRenderPrefixes(
	ctx context.Context, c *client.Client, namespace string, o client.RenderOptions,
) error {
	if len(o.Keys.Names()) > 0 {
		return nil // A render of files takes each layer for a folder.
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for _, layer := range append([]string{o.Prefix}, o.Overlays.Prefixes()...) {
		if err := env.CheckPrefix(ctx, c, namespace, layer, o.ReadOptions); errors.Is(err, ErrUsage) {
			return err
		}
	}
	return nil
}
