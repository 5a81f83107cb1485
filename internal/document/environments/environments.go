package environments

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/layered"
)

const (
	// maxEntries limits spec.environments.
	maxEntries = 16
	// maxNameLength limits the name of a ConfigChannel or ConfigExport.
	maxNameLength = 63
	// maxNamedKeys limits the keys that an error names.
	maxNamedKeys = 5
)

// baseFolder holds the keys that all environments share.
var baseFolder = layered.AssumedBaseOf("environment/")

// validName matches the name of an environment.
var validName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)

// Entry is an entry of spec.environments.
type Entry struct {
	Name string
	// Channel and Export are the names that the entry chooses, or "".
	Channel, Export string
	// HasExport is set if the entry has the field export, or a workload to restart.
	HasExport bool
}

// Environment is an entry with the names and layers that follow from its ConfigSet and its position.
type Environment struct {
	Name string
	// Channel names the ConfigChannel. Export names the ConfigExport, or is "" if there is none.
	Channel, Export string
	// After is the channel of the entry before, or "".
	After string
	// Layers are the full prefixes of the base and of the environment's folder.
	Layers []string
}

// Expand returns an Environment for each entry of a ConfigSet with a name and a prefix.
func Expand(set, prefix string, entries []Entry) (all []Environment) {
	after := ""
	for _, entry := range entries {
		defaultName := set + "-" + entry.Name
		e := Environment{
			Name:    entry.Name,
			Channel: cmp.Or(entry.Channel, defaultName),
			After:   after,
			Layers:  []string{prefix + baseFolder, prefix + entry.Name + "/"},
		}
		if entry.HasExport {
			e.Export = cmp.Or(entry.Export, defaultName)
		}
		all = append(all, e)
		after = e.Channel
	}
	return all
}

// EmptyLayers returns the environment's layers that contain no key. keys are full keys.
func (e Environment) EmptyLayers(keys []string) []string {
	return slices.DeleteFunc(slices.Clone(e.Layers), func(layer string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, layer) })
	})
}

// Check returns the first mistake in the environments of a ConfigSet with a prefix. keys has all its full keys,
// including the keys of Secrets and imports. A ConfigSet without environments may have any keys.
func Check(all []Environment, prefix string, keys []string) error {
	if len(all) == 0 {
		return nil
	}
	if len(all) > maxEntries {
		return fmt.Errorf("spec.environments has %d entries, and the limit is %d; split the ConfigSet", len(all), maxEntries)
	}
	folders := []string{baseFolder}
	for i, e := range all {
		if err := e.checkNames(all[:i]); err != nil {
			return fmt.Errorf("spec.environments[%d]: %w", i, err)
		}
		folders = append(folders, e.Name+"/")
	}
	if stray := keysOutside(folders, prefix, keys); stray != "" {
		return fmt.Errorf("the keys %s are in none of the folders %q; correct their folder, or add it to spec.environments",
			stray, folders)
	}
	for _, e := range all {
		if len(e.EmptyLayers(keys)) == len(e.Layers) {
			return fmt.Errorf("environment %s would have no keys; add a file to %s or %[1]s/, or remove it from spec.environments",
				e.Name, baseFolder)
		}
	}
	return nil
}

// checkNames validates the environment's names, and checks that no earlier entry has them.
func (e Environment) checkNames(earlier []Environment) error {
	switch {
	case !validName.MatchString(e.Name) || e.Name+"/" == baseFolder:
		return fmt.Errorf("the name %.80q is invalid; use a-z, 0-9 and inner '-', but not base", e.Name)
	case len(e.Channel) > maxNameLength:
		return fmt.Errorf("the name %.80q has over %d characters; set a shorter channel.name", e.Channel, maxNameLength)
	case len(e.Export) > maxNameLength:
		return fmt.Errorf("the name %.80q has over %d characters; set a shorter export.name", e.Export, maxNameLength)
	}
	for _, other := range earlier {
		switch {
		case e.Name == other.Name:
			return fmt.Errorf("environment %s is listed twice; remove one", e.Name)
		case e.Channel == other.Channel:
			return fmt.Errorf("environment %s has the channel %s too; set another channel.name", other.Name, e.Channel)
		case e.Export != "" && e.Export == other.Export:
			return fmt.Errorf("environment %s has the export %s too; set another export.name", other.Name, e.Export)
		}
	}
	return nil
}

// keysOutside quotes the first keys that are in none of the folders, without the prefix, or returns "".
func keysOutside(folders []string, prefix string, keys []string) string {
	var stray []string
	for _, key := range keys {
		key = strings.TrimPrefix(key, prefix)
		if !slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(key, folder) }) {
			stray = append(stray, key)
		}
	}
	slices.Sort(stray)
	switch {
	case len(stray) == 0:
		return ""
	case len(stray) > maxNamedKeys:
		return fmt.Sprintf("%.80q and %d more", stray[:maxNamedKeys], len(stray)-maxNamedKeys)
	}
	return fmt.Sprintf("%.80q", stray)
}
