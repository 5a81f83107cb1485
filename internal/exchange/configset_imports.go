package exchange

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// This file reads a ConfigSet's spec.imports for conclave check.

// importsMax limits the entries of spec.imports, and the keys of each entry.
const importsMax = 8

// importedName matches the name of an imported file.
var importedName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[-_a-zA-Z0-9][-._a-zA-Z0-9]{0,252}$`)
})

// DeclaredImport is an entry of spec.imports. The ConfigSet copies files from a channel, the source, into its own keys.
type DeclaredImport struct {
	// Namespace and Channel name the source.
	Namespace, Channel string
	// Keys are the names of the files in the source's layers.
	Keys []string
	// Prefix goes between the ConfigSet's prefix and the names.
	Prefix string
}

// Source describes the source, as in "channel kafka of namespace platform".
func (i DeclaredImport) Source() string {
	return fmt.Sprintf("channel %s of namespace %s", i.Channel, i.Namespace)
}

// checkImports returns the first mistake in spec.imports. declared has the ConfigSet's other keys.
func (spec *declaredSpec) checkImports(declared []Item) error {
	if len(spec.Imports) > importsMax {
		return fmt.Errorf("spec.imports has %d entries, and the limit is %d; split the prefix", len(spec.Imports), importsMax)
	}
	origins := map[string]string{}
	for _, item := range declared {
		origins[item.Key] = item.Origin
	}
	for n, entry := range spec.Imports {
		field := fmt.Sprintf("spec.imports[%d]", n)
		if err := entry.check(spec.Prefix); err != nil {
			return fmt.Errorf("%s: %w", field, err)
		}
		hasSameSource := func(earlier DeclaredImport) bool { return earlier.Source() == entry.Source() }
		if slices.ContainsFunc(spec.Imports[:n], hasSameSource) {
			return fmt.Errorf("%s imports %s again; list its files in one entry", field, entry.Source())
		}
		for _, name := range entry.Keys {
			key := entry.Prefix + name
			if origins[key] != "" {
				return fmt.Errorf("key %q of %s is also in %s; remove one. To override an imported file, put your values in a later layer",
					key, field, origins[key])
			}
			origins[key] = field
		}
	}
	return nil
}

// check validates the fields of an import of a ConfigSet with a prefix.
func (i DeclaredImport) check(setPrefix string) error {
	switch {
	case !subdomain.MatchString(i.Namespace) || !subdomain.MatchString(i.Channel):
		return fmt.Errorf("namespace %q or channel %q is no valid name; set both, with a-z, 0-9 and inner '-'",
			shorten(i.Namespace), shorten(i.Channel))
	case len(i.Keys) == 0 || len(i.Keys) > importsMax:
		return fmt.Errorf("keys has %d names; name 1 to %d files of the channel", len(i.Keys), importsMax)
	case i.Prefix != "" && !strings.HasSuffix(i.Prefix, "/"):
		return fmt.Errorf("prefix %q must end in /, such as base/", shorten(i.Prefix))
	}
	for _, name := range i.Keys {
		if !importedName().MatchString(name) {
			return fmt.Errorf("%q in keys is no file name; write it without its layer, such as kafka.yaml", shorten(name))
		}
		if err := checkKey(setPrefix + i.Prefix + name); err != nil {
			return fmt.Errorf("%w; correct the prefix", err)
		}
	}
	return nil
}
