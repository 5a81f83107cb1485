package deploy

import (
	"context"
	"maps"
	"slices"

	"github.com/conclave-dev/conclave/internal/cli/kubectl"
	"github.com/conclave-dev/conclave/internal/exchange"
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
		DataFrom   []struct{ ConfigMapName, Prefix string }
		SecretData map[string]struct{ Name, Key string }
	}
	Status struct {
		ObservedGeneration int64
		ObservedDigest     string
		Conditions         []struct{ Type, Reason, Message string }
	}
}

// verdict is the reason and message of a condition.
type verdict struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

func (s *configSet) condition(name string) verdict {
	for _, c := range s.Status.Conditions {
		if c.Type == name {
			return verdict{c.Reason, c.Message}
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
	sameGeneration := s.Metadata.Generation == c.generation && s.Status.ObservedGeneration == c.generation
	return sameGeneration && s.Status.ObservedDigest == c.digest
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
		if err := kube.Get(ctx, "configmap/"+source.ConfigMapName, &data); err != nil {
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
