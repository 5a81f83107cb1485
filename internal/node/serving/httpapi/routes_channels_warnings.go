package httpapi

import (
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/pkg/config"
)

// layerWarnings describes the layers that would give a channel's readers the values of the base: a layer without
// live keys, such as prod/ next to the folder production/, and a base that overrides an environment. The store accepts
// both, because a script may create a channel before its keys. The caller must be allowed to read the layers.
func layerWarnings(view *config.View, namespace string, channel *config.Channel) (warnings []string) {
	layers := channel.Policy.Layers
	remedy := "check its spelling before the first rollout, after which only a rollout can add a layer"
	if channel.Stable.Name != "" {
		remedy = "write its keys, or create another channel if it is misspelled. To leave it empty on purpose, keep a file with a comment there"
	}
	for _, layer := range layers {
		if !hasKeys(view, namespace, layer) {
			warnings = append(warnings, fmt.Sprintf("layer %+.100q has no keys; %s", layer, remedy))
		}
	}
	isEnvironment := func(layer string) bool { return !layered.LooksLikeBase(layer) }
	at := slices.IndexFunc(layers, isEnvironment)
	if at >= 0 && !isEnvironment(layers[len(layers)-1]) {
		warnings = append(warnings, fmt.Sprintf("layer %+.100q is last, so it overrides %+.100q; name the base first, and the environment's own layer last",
			layers[len(layers)-1], layers[at]))
	}
	return warnings
}

// hasKeys reports whether a live key starts with a prefix.
func hasKeys(view *config.View, namespace, prefix string) bool {
	keys, err := view.References(namespace, prefix, view.Revision)
	if err != nil {
		return true // Nothing shows that the layer is empty.
	}
	for range keys {
		return true
	}
	return false
}
