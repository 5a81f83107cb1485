package deploy

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/conclave-dev/conclave/internal/cli/kubectl"
	"github.com/conclave-dev/conclave/internal/format/exchange"
)

// configSet is the part of a ConfigSet that wait needs.
type configSet struct {
	Metadata struct {
		Namespace  string
		Generation int64
	}
	Spec struct {
		WaitFor    string
		Data       map[string]string
		BinaryData map[string][]byte
		DataFrom   []struct {
			ConfigMapName, Prefix string
			Optional              bool
		}
		SecretData map[string]struct{ Name, Key string }
	}
	Status struct {
		ObservedGeneration int64
		ObservedDigest     string
		Conditions         []struct{ Type, Status, Reason, Message string }
		UnusedCopies       []string
	}
}

// verdict is the reason and message of a condition.
type verdict struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
	// isStalled is set if the condition Stalled is true.
	isStalled bool
}

func (s *configSet) condition(name string) verdict {
	for _, c := range s.Status.Conditions {
		if c.Type == name {
			return verdict{Reason: c.Reason, Message: c.Message, isStalled: name == "Stalled" && c.Status == "True"}
		}
	}
	return verdict{}
}

// content is what one generation of a ConfigSet declared at one time.
type content struct {
	generation int64
	keys       map[string]string
	// digest is the status.observedDigest that goes with these keys.
	digest string
}

// describes reports whether the ConfigSet's conditions are about this content.
func (s *configSet) describes(c content) bool {
	return s.hasObserved(c.generation) && s.Status.ObservedDigest == c.digest
}

func (s *configSet) hasObserved(generation int64) bool {
	return s.Metadata.Generation == generation && s.Status.ObservedGeneration == generation
}

// isStalledOn reports whether the ConfigSet is Stalled, unless that is a verdict on other content.
// The operator records no digest if it stalled before it had read all sources.
func (s *configSet) isStalledOn(c content) bool {
	hasOtherDigest := s.Status.ObservedDigest != "" && s.Status.ObservedDigest != c.digest
	return s.condition("Stalled").isStalled && s.hasObserved(c.generation) && !hasOtherDigest
}

type secret struct {
	Metadata struct{ UID, ResourceVersion string }
	Data     map[string][]byte
}

// readContent reads the ConfigSet's sources as the operator does.
func (s *configSet) readContent(ctx context.Context, kube kubectl.Config) (content, error) {
	c := content{generation: s.Metadata.Generation, keys: map[string]string{}}
	c.add(exchange.ConfigData{Data: s.Spec.Data, BinaryData: s.Spec.BinaryData})
	if len(s.Spec.DataFrom)+len(s.Spec.SecretData) == 0 {
		return c, nil
	}
	digest := exchange.NewSourceDigest()
	for _, source := range s.Spec.DataFrom {
		data := exchange.ConfigData{Prefix: source.Prefix}
		err := kube.Get(ctx, "configmap/"+source.ConfigMapName, &data)
		countsAsEmpty := source.Optional && errors.Is(err, kubectl.ErrNotFound)
		if err != nil && !countsAsEmpty {
			return content{}, err
		}
		c.add(data)
		digest.AddConfigMap(data)
	}
	secrets := map[string]secret{}
	for _, key := range slices.Sorted(maps.Keys(s.Spec.SecretData)) {
		entry := s.Spec.SecretData[key]
		source, known := secrets[entry.Name]
		if !known {
			if err := kube.Get(ctx, "secret/"+entry.Name, &source); err != nil {
				return content{}, err
			}
			secrets[entry.Name] = source
			digest.AddSecret(source.Metadata.UID, source.Metadata.ResourceVersion)
		}
		c.keys[key] = string(source.Data[entry.Key])
	}
	c.digest = digest.String()
	return c, nil
}

func (c *content) add(data exchange.ConfigData) {
	for _, item := range data.Items() {
		c.keys[item.Key] = string(item.Value)
	}
}
