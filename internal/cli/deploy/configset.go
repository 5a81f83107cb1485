package deploy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/kubectl"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

// A ConfigSet is a Kubernetes resource that declares keys, inline or from ConfigMaps and Secrets. Its status may
// still describe older keys. Its generation doesn't change with those sources, so the operator also records a
// digest of them. This file computes that digest too, to tell whether the status is current.

// configSet is the part of a ConfigSet that wait needs.
type configSet struct {
	Metadata struct {
		Namespace  string
		Generation int64
	}
	Spec struct {
		Prefix     string
		Data       map[string]string
		BinaryData map[string][]byte
		DataFrom   []struct {
			ConfigMapName, Prefix string
			Optional              bool
		}
		SecretData map[string]struct{ Name, Key string }
		Imports    []struct {
			Namespace, Channel, Prefix string
			Keys                       []string
		}
	}
	Status struct {
		ObservedGeneration int64
		ObservedDigest     string
		AppliedDigest      string
		Conditions         []struct{ Type, Status, Reason, Message string }
		UnusedCopies       []string
	}
}

// rolloutStatus describes the progress or result of a ConfigSet's rollout, as the reason and message of a
// condition.
type rolloutStatus struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
	// isStalled is set if the condition Stalled is true.
	isStalled bool
}

// condition returns the named condition, or the zero value if the ConfigSet lacks it.
func (s *configSet) condition(name string) rolloutStatus {
	for _, c := range s.Status.Conditions {
		if c.Type == name {
			return rolloutStatus{Reason: c.Reason, Message: c.Message, isStalled: name == "Stalled" && c.Status == "True"}
		}
	}
	return rolloutStatus{}
}

// declaredKeys is a snapshot of the keys that a ConfigSet declares, including the keys from its ConfigMaps and
// Secrets.
type declaredKeys struct {
	generation int64
	keys       map[string]string
	// digest is the status.observedDigest that goes with these keys. It is empty without ConfigMaps and Secrets.
	digest string
}

// statusDescribes reports whether the ConfigSet's conditions refer to the declared keys.
func (s *configSet) statusDescribes(declared declaredKeys) bool {
	return s.hasObserved(declared.generation) && s.Status.ObservedDigest == declared.digest
}

// storeHas reports whether the store has the declared keys.
func (s *configSet) storeHas(declared declaredKeys) bool {
	isSynced := s.condition("Ready").Reason == reasonSynced
	return isSynced && s.hasObserved(declared.generation) && s.Status.AppliedDigest == declared.digest
}

// annotationRetiredTime marks the ConfigChannel of a removed environment. It is copied from api/v1.
const annotationRetiredTime = "conclave.dev/retired-time"

// configChannel is the part of a ConfigChannel that wait needs.
type configChannel struct {
	Metadata struct {
		Name              string
		Generation        int64
		DeletionTimestamp string
		Annotations       map[string]string
	}
	Spec struct {
		Prefix string
		Layers []string
	}
	Status struct {
		ObservedGeneration int64
		Stable             string
	}
}

// mayBeMeantFor reports whether a ConfigChannel seems to be for a prefix, although the operator hasn't matched them. It
// may be too new for that, or misspelled.
func (c *configChannel) mayBeMeantFor(prefix string) bool {
	isLeaving := c.Metadata.DeletionTimestamp != "" || c.Metadata.Annotations[annotationRetiredTime] != ""
	if isLeaving || (c.Status.Stable != "" && c.Status.ObservedGeneration == c.Metadata.Generation) {
		return false
	}
	overlaps := func(folder string) bool {
		return strings.HasPrefix(folder, prefix) || strings.HasPrefix(prefix, folder)
	}
	policy := client.ChannelPolicy{Prefix: c.Spec.Prefix, Layers: c.Spec.Layers}
	return slices.ContainsFunc(policy.Prefixes(), overlaps) || remedy.IsTypo(c.Spec.Prefix, prefix)
}

func (s *configSet) hasObserved(generation int64) bool {
	return s.Metadata.Generation == generation && s.Status.ObservedGeneration == generation
}

// isStalledOn reports whether the condition Stalled is true and refers to the declared keys. A missing digest
// counts as a match, because the operator records no digest if it stalls before it has read all sources.
func (s *configSet) isStalledOn(declared declaredKeys) bool {
	hasOtherDigest := s.Status.ObservedDigest != "" && s.Status.ObservedDigest != declared.digest
	return s.condition("Stalled").isStalled && s.hasObserved(declared.generation) && !hasOtherDigest
}

type secret struct {
	Metadata struct{ UID, ResourceVersion string }
	Data     map[string][]byte
}

// readDeclaredKeys reads the ConfigSet's sources as the operator does.
func (s *configSet) readDeclaredKeys(ctx context.Context, kube kubectl.Config) (declaredKeys, error) {
	declared := declaredKeys{generation: s.Metadata.Generation, keys: map[string]string{}}
	declared.add(exchange.ConfigData{Data: s.Spec.Data, BinaryData: s.Spec.BinaryData})
	// An imported key's source stands for its value, because the source's changes replace no deploy.
	for _, spec := range s.Spec.Imports {
		for _, name := range spec.Keys {
			declared.keys[spec.Prefix+name] = spec.Namespace + "/" + spec.Channel
		}
	}
	if len(s.Spec.DataFrom)+len(s.Spec.SecretData) == 0 {
		return declared, nil
	}
	digest := exchange.NewSourceDigest()
	for _, source := range s.Spec.DataFrom {
		data := exchange.ConfigData{Prefix: source.Prefix}
		err := kube.Get(ctx, "configmap/"+source.ConfigMapName, &data)
		countsAsEmpty := source.Optional && errors.Is(err, kubectl.ErrNotFound)
		if err != nil && !countsAsEmpty {
			return declaredKeys{}, err
		}
		declared.add(data)
		digest.AddConfigMap(data)
	}
	secrets := map[string]secret{}
	for _, key := range slices.Sorted(maps.Keys(s.Spec.SecretData)) {
		entry := s.Spec.SecretData[key]
		source, known := secrets[entry.Name]
		if !known {
			if err := kube.Get(ctx, "secret/"+entry.Name, &source); err != nil {
				return declaredKeys{}, err
			}
			secrets[entry.Name] = source
			digest.AddSecret(source.Metadata.UID, source.Metadata.ResourceVersion)
		}
		declared.keys[key] = string(source.Data[entry.Key])
	}
	declared.digest = digest.String()
	return declared, nil
}

func (d *declaredKeys) add(data exchange.ConfigData) {
	for _, item := range data.Items() {
		d.keys[item.Key] = string(item.Value)
	}
}
