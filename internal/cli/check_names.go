package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/exchange"
	"github.com/conclave-dev/conclave/internal/remedy"
)

// This file finds the names among the input's resources that match nothing, which would stall the deploy. It needs no
// store. A ConfigSet declares all keys under its prefix, so a missing key there is certain. But a channel may be
// declared elsewhere, so its name is a mistake only if it looks like a typo of one in the input.

// checkNames records each unmatched name as the error of its resource, unless the input already has an error.
func (in *checkInput) checkNames(namespace string) {
	if slices.ContainsFunc(in.Sets, func(set exchange.DeclaredSet) bool { return set.Err != nil }) ||
		slices.ContainsFunc(in.Consumers, func(c exchange.Consumer) bool { return c.Err != nil }) {
		return // Its keys or layers may be unknown.
	}
	n := nameCheck{in, namespace}
	for i, set := range in.Sets {
		in.Sets[i].Err = n.checkSet(set)
	}
	for i, consumer := range in.Consumers {
		in.Consumers[i].Err = n.checkConsumer(consumer)
	}
}

// nameCheck looks names up in the input. namespace applies to the resources that name none.
type nameCheck struct {
	*checkInput
	namespace string
}

func (n nameCheck) isSame(a, b string) bool { return cmp.Or(a, n.namespace) == cmp.Or(b, n.namespace) }

// channels returns the folders of each ConfigChannel of a store namespace, by its name.
func (n nameCheck) channels(namespace string) map[string][]string {
	all := map[string][]string{}
	for _, c := range n.Consumers {
		if c.Kind == "ConfigChannel" && n.isSame(c.Namespace, namespace) {
			all[c.Name] = foldersOf(c)
		}
	}
	return all
}

func foldersOf(c exchange.Consumer) []string {
	if len(c.Layers) > 0 {
		return c.Layers
	}
	return []string{c.Prefix}
}

// checkChannel returns an error if a field's channel isn't in the input, and looks like a typo of one that is.
func (n nameCheck) checkChannel(field, namespace, name string) error {
	if _, exists := n.channels(namespace)[name]; exists || name == "" {
		return nil
	}
	for _, c := range n.Consumers {
		if c.Kind == "ConfigChannel" && n.isSame(c.Namespace, namespace) && remedy.IsTypo(name, c.Name) {
			return fmt.Errorf("%s names the channel %s, which isn't in the input; did you mean %s?", field, name, c.Name)
		}
	}
	return nil
}

// lacks reports whether a ConfigSet of the input owns a key or a folder, and has no key that is or lies in it.
func (n nameCheck) lacks(namespace, name string) (isOwned bool) {
	matches := func(key string) bool {
		return key == name || (strings.HasSuffix(name, "/") && strings.HasPrefix(key, name))
	}
	for _, set := range n.Sets {
		if !n.isSame(set.Namespace, namespace) || !strings.HasPrefix(name, set.Prefix) {
			continue
		}
		keys := keysOf(set)
		for _, key := range set.SecretKeys {
			keys = append(keys, set.Prefix+key)
		}
		if slices.ContainsFunc(keys, matches) {
			return false
		}
		isOwned = true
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
	if folders, exists := n.channels(set.Namespace)[set.WaitFor]; exists && !slices.ContainsFunc(folders, overlapsSet) {
		err = fmt.Errorf("spec.waitFor names ConfigChannel %s, which doesn't roll out prefix %q; correct it", set.WaitFor, set.Prefix)
	}
	var read []string
	hasChannel := false
	for _, c := range n.Consumers {
		leavesLayersToChannel := c.Kind == "ConfigExport" && c.Channel != "" && c.Prefix == ""
		if n.isSame(c.Namespace, set.Namespace) && !leavesLayersToChannel {
			read = append(read, foldersOf(c)...)
			hasChannel = hasChannel || (c.Kind == "ConfigChannel" && slices.ContainsFunc(foldersOf(c), overlapsSet))
		}
	}
	for i, entry := range set.Imports {
		field := fmt.Sprintf("spec.imports[%d]", i)
		folder := set.Prefix + entry.Prefix
		if hasChannel && !slices.ContainsFunc(read, func(layer string) bool { return strings.HasPrefix(folder, layer) }) {
			err = cmp.Or(err, fmt.Errorf("%s writes to %q, which is in no layer of a ConfigChannel or ConfigExport; correct its prefix",
				field, folder))
		}
		err = cmp.Or(err, n.checkChannel(field, entry.Namespace, entry.Channel),
			n.checkFiles(field, entry.Namespace, n.channels(entry.Namespace)[entry.Channel], entry.Keys))
	}
	return err
}

func (n nameCheck) checkConsumer(c exchange.Consumer) error {
	if c.Kind == "ConfigChannel" {
		return n.checkChannel("spec.after", c.Namespace, c.Channel)
	}
	err := n.checkChannel("spec.source.channel", c.Namespace, c.Channel)
	if err != nil || c.MayLackKeys {
		return err
	}
	folders := foldersOf(c)
	if c.Channel != "" && c.Prefix == "" && len(c.Layers) == 0 {
		return n.checkFiles("spec.source.keys", c.Namespace, n.channels(c.Namespace)[c.Channel], c.Files)
	}
	for i, folder := range folders {
		mayBeEmpty := i == 0 && len(c.Files) > 0 // The overlays may have all the files.
		if !mayBeEmpty && n.lacks(c.Namespace, folder) {
			return fmt.Errorf("spec.source names the folder %q, which has no keys; correct it, or add a file", folder)
		}
	}
	return n.checkFiles("spec.source.keys", c.Namespace, folders, c.Files)
}
