package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/exchange"
)

// This file finds the names among the input's resources that match nothing, which would stall the deploy. It needs no
// store. A ConfigSet declares all keys under its prefix, so a missing key there is certain. But a channel may be
// declared elsewhere, so its name is a mistake only if it looks like a typo of one in the input.

// checkNames records each unmatched name as the error of its resource, unless the input already has an error.
func (in *checkInput) checkNames(n nameCheck) {
	if slices.ContainsFunc(in.Sets, func(set exchange.DeclaredSet) bool { return set.Err != nil }) ||
		slices.ContainsFunc(in.Consumers, func(c exchange.Consumer) bool { return c.Err != nil }) {
		return // Its keys or layers may be unknown.
	}
	for i, set := range in.Sets {
		in.Sets[i].Err = n.checkSet(set)
	}
	for i, consumer := range in.Consumers {
		in.Consumers[i].Err = n.checkConsumer(consumer)
	}
}

// nameCheck looks names up in the input. namespace applies to the resources that name none.
type nameCheck struct {
	namespace   string
	byNamespace map[string]*declaredNames
	// storeHasChannel is nil for --syntax-only.
	storeHasChannel func(namespace, name string) bool
}

// declaredNames has the channels, folders and keys that the input declares in one store namespace.
type declaredNames struct {
	// channels has the folders of each ConfigChannel, by its name. channelNames has the order of the input.
	channels     map[string][]string
	channelNames []string
	// layers is like channels, but has no folder for a ConfigChannel with a prefix.
	layers map[string][]string
	// files is the set of keys that the ConfigSets declare or import, without the keys of their Secrets.
	files map[string]bool
	// rolledOut has the folders of all ConfigChannels, and read also has the folders of the ConfigExports.
	rolledOut, read []string
	// keysByPrefix has the keys of the ConfigSets, including the keys of their Secrets.
	keysByPrefix map[string]layered.SortedKeys
}

func newNameCheck(in *checkInput, opts *checkOptions) nameCheck {
	n := nameCheck{namespace: opts.namespace, byNamespace: map[string]*declaredNames{}}
	for _, set := range in.Sets {
		names, keys := n.in(set.Namespace), keysOf(set)
		for _, key := range keys {
			names.files[key] = true
		}
		for _, key := range set.SecretKeys {
			keys = append(keys, set.Prefix+key)
		}
		names.keysByPrefix[set.Prefix] = append(names.keysByPrefix[set.Prefix], keys...)
	}
	for _, names := range n.byNamespace {
		for _, keys := range names.keysByPrefix {
			slices.Sort(keys)
		}
	}
	for _, c := range in.Consumers {
		names := n.in(c.Namespace)
		if c.Kind == "ConfigChannel" {
			names.channels[c.Name], names.layers[c.Name] = foldersOf(c), c.Layers
			names.channelNames = append(names.channelNames, c.Name)
			names.rolledOut = append(names.rolledOut, foldersOf(c)...)
		}
		if leavesLayersToChannel := c.Kind == "ConfigExport" && c.Channel != "" && c.Prefix == ""; !leavesLayersToChannel {
			names.read = append(names.read, foldersOf(c)...)
		}
	}
	return n
}

// in returns the names of a store namespace, which may be "".
func (n nameCheck) in(namespace string) *declaredNames {
	namespace = cmp.Or(namespace, n.namespace)
	if n.byNamespace[namespace] == nil {
		n.byNamespace[namespace] = &declaredNames{
			channels: map[string][]string{}, layers: map[string][]string{},
			files: map[string]bool{}, keysByPrefix: map[string]layered.SortedKeys{},
		}
	}
	return n.byNamespace[namespace]
}

func foldersOf(c exchange.Consumer) []string {
	if len(c.Layers) > 0 {
		return c.Layers
	}
	return []string{c.Prefix}
}

// checkChannel returns an error if a field's channel is in neither the input nor the store, and looks like a typo of
// one in the input.
func (n nameCheck) checkChannel(field, namespace, name string) error {
	if _, exists := n.in(namespace).channels[name]; exists || name == "" {
		return nil
	}
	for _, other := range n.in(namespace).channelNames {
		if !remedy.IsTypo(name, other) {
			continue
		}
		if n.storeHasChannel != nil && n.storeHasChannel(cmp.Or(namespace, n.namespace), name) {
			return nil
		}
		return fmt.Errorf("%s names the channel %s, which isn't in the input; did you mean %s?", field, name, other)
	}
	return nil
}

// lacks reports whether a ConfigSet of the input owns a key or a folder, and has no key that is or lies in it.
func (n nameCheck) lacks(namespace, name string) (isOwned bool) {
	byPrefix := n.in(namespace).keysByPrefix
	for end := range len(name) + 1 {
		keys, isPrefix := byPrefix[name[:end]]
		if keys.Has(name) || (strings.HasSuffix(name, "/") && keys.HasUnder(name)) {
			return false
		}
		isOwned = isOwned || isPrefix
	}
	return isOwned
}

// checkFiles returns an error for the first file that each of some folders is known to lack.
func (n nameCheck) checkFiles(field, namespace string, folders, files []string) error {
	for _, file := range files {
		mayHaveFile := func(folder string) bool { return !n.lacks(namespace, folder+file) }
		if len(folders) > 0 && !slices.ContainsFunc(folders, mayHaveFile) {
			return fmt.Errorf("%s names the file %q, which none of the layers %q has; correct the name, or add the file",
				field, file, folders)
		}
	}
	return nil
}

func (n nameCheck) checkSet(set exchange.DeclaredSet) error {
	err := n.checkChannel("spec.waitFor", set.Namespace, set.WaitFor)
	overlapsSet := func(folder string) bool {
		return strings.HasPrefix(folder, set.Prefix) || strings.HasPrefix(set.Prefix, folder)
	}
	if folders, exists := n.in(set.Namespace).channels[set.WaitFor]; exists && !slices.ContainsFunc(folders, overlapsSet) {
		err = fmt.Errorf("spec.waitFor names ConfigChannel %s, which doesn't roll out prefix %q; correct it", set.WaitFor, set.Prefix)
	}
	read, hasChannel := n.in(set.Namespace).read, slices.ContainsFunc(n.in(set.Namespace).rolledOut, overlapsSet)
	for i, entry := range set.Imports {
		field := fmt.Sprintf("spec.imports[%d]", i)
		folder := set.Prefix + entry.Prefix
		if hasChannel && !slices.ContainsFunc(read, func(layer string) bool { return strings.HasPrefix(folder, layer) }) {
			err = cmp.Or(err, fmt.Errorf("%s writes to %q, which is in no layer of a ConfigChannel or ConfigExport; correct its prefix",
				field, folder))
		}
		err = cmp.Or(err, n.checkChannel(field, entry.Namespace, entry.Channel),
			n.checkFiles(field, entry.Namespace, n.in(entry.Namespace).channels[entry.Channel], entry.Keys))
	}
	return err
}

func (n nameCheck) checkConsumer(c exchange.Consumer) error {
	if c.Kind == "ConfigChannel" {
		for _, layer := range c.Layers {
			// A store knows better whether a layer was left empty on purpose.
			if n.storeHasChannel == nil && !c.IsEnvironment && n.lacks(c.Namespace, layer) {
				return fmt.Errorf("spec.layers names the folder %q, which has no keys; correct it, or add a file", layer)
			}
		}
		return n.checkChannel("spec.after", c.Namespace, c.Channel)
	}
	err := n.checkChannel("spec.source.channel", c.Namespace, c.Channel)
	if err != nil || c.MayLackKeys {
		return err
	}
	folders := foldersOf(c)
	isOptional := func(name string) bool { return slices.Contains(c.Optional, name) }
	files := slices.DeleteFunc(slices.Clone(c.Files), isOptional)
	if c.Channel != "" && c.Prefix == "" && len(c.Layers) == 0 {
		return n.checkFiles("spec.source.keys", c.Namespace, n.in(c.Namespace).channels[c.Channel], files)
	}
	for _, folder := range folders {
		isChannelLayer := slices.Contains(n.in(c.Namespace).layers[c.Channel], folder) // The channel's check covers it.
		if !isOptional(folder) && !isChannelLayer && n.lacks(c.Namespace, folder) {
			return fmt.Errorf("spec.source names the folder %q, which has no keys; correct it, or add a file", folder)
		}
	}
	return n.checkFiles("spec.source.keys", c.Namespace, folders, files)
}
