package exchange

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"sync"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/conclave-dev/conclave/internal/document/textfile"
)

const (
	// configMapBytesMax is Kubernetes' limit for the size of a ConfigMap.
	configMapBytesMax = 1 << 20
	// manifestsMax limits the documents of one import.
	manifestsMax = 10_000
)

// configMapKey matches the keys that Kubernetes allows.
var configMapKey = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[-._a-zA-Z0-9]{1,253}$`)
})

// manifest holds the relevant fields of a ConfigMap or a list.
type manifest struct {
	APIVersion string                  `json:"apiVersion" yaml:"apiVersion"`
	Kind       string                  `json:"kind" yaml:"kind"`
	Metadata   *metadata               `json:"metadata,omitempty" yaml:"metadata"`
	Data       map[string]strictString `json:"data,omitempty" yaml:"data"`
	BinaryData map[string]base64Value  `json:"binaryData,omitempty" yaml:"binaryData"`
	Items      []manifest              `json:"items,omitempty" yaml:"items"`
	// Other collects the unknown fields, for warnings.
	Other map[string]yaml.Node `json:"-" yaml:",inline"`
}

type metadata struct {
	Name        string                  `json:"name" yaml:"name"`
	Annotations map[string]strictString `json:"annotations,omitempty" yaml:"annotations"`
}

var (
	errNotString = errors.New("the value is not a string; put it in quotes")
	errNotBase64 = errors.New("the value is not base64; put text under data")
)

// strictString is a YAML string. Like Kubernetes, it rejects other scalars such as 010.
type strictString string

// UnmarshalYAML refuses numbers and the like.
func (t *strictString) UnmarshalYAML(node *yaml.Node) error {
	if node.ShortTag() != "!!str" {
		return errNotString
	}
	*t = strictString(node.Value)
	return nil
}

// base64Value is binary data, which a manifest holds as base64.
type base64Value []byte

// UnmarshalYAML decodes a base64 string.
func (b *base64Value) UnmarshalYAML(node *yaml.Node) (err error) {
	if *b, err = base64.StdEncoding.DecodeString(node.Value); err != nil || node.ShortTag() != "!!str" {
		return errNotBase64
	}
	return nil
}

// NewConfigMapWriter returns a Writer of one ConfigMap manifest, in YAML or JSON.
func NewConfigMapWriter(out io.Writer, name string, asJSON bool) Writer {
	return &configMapWriter{manifestOutput: manifestOutput{out: out, asJSON: asJSON}, name: name}
}

type configMapWriter struct {
	manifestOutput
	name     string
	bytes    int
	types    mediaTypes
	manifest manifest
}

func (c *configMapWriter) Add(i Item) error {
	if !configMapKey().MatchString(i.Key) || i.Key == "." || i.Key == ".." {
		return fmt.Errorf("%q is not a valid ConfigMap key (letters, digits, -, _ and . only); select other keys with --prefix", i.Key)
	}
	c.bytes += len(i.Key) + len(i.Value)
	if c.bytes > configMapBytesMax {
		return fmt.Errorf("the keys exceed a ConfigMap's limit of %d bytes; select fewer with --prefix", configMapBytesMax)
	}
	c.types.record(i)
	if !utf8.Valid(i.Value) {
		if c.manifest.BinaryData == nil {
			c.manifest.BinaryData = map[string]base64Value{}
		}
		c.manifest.BinaryData[i.Key] = i.Value
		return nil
	}
	if c.manifest.Data == nil {
		c.manifest.Data = map[string]strictString{}
	}
	c.manifest.Data[i.Key] = strictString(i.Value)
	return nil
}

func (c *configMapWriter) Close() error {
	c.manifest.APIVersion = "v1"
	c.manifest.Kind = "ConfigMap"
	c.manifest.Metadata = &metadata{Name: c.name}
	if len(c.types) > 0 {
		types, err := json.Marshal(c.types)
		if err != nil {
			return err
		}
		if len(types) > annotationBytesMax {
			return fmt.Errorf("the media types exceed the annotation limit of %d bytes; select fewer keys with --prefix",
				annotationBytesMax)
		}
		c.manifest.Metadata.Annotations = map[string]strictString{typesAnnotation: strictString(types)}
	}
	return c.write(c.manifest)
}

// readConfigMaps reads YAML or JSON documents, each a ConfigMap or a list of them.
func (s *Source) readConfigMaps(data []byte, name string) error {
	// The YAML parser reads JSON too, once the characters that only JSON allows are escaped.
	if json.Valid(data) {
		data = escapeForYAML(data)
	}
	err := eachYAMLDocument(data, name, func(number int, found *yaml.Node) error {
		if number > manifestsMax {
			return fmt.Errorf("%s has more than %d documents; import it in parts", name, manifestsMax)
		}
		if found.Content[0].ShortTag() == "!!null" {
			return nil // The document is empty, as between two separators.
		}
		origin := fmt.Sprintf("%s, document %d", name, number)
		if err := prepareMappings(found); err != nil {
			return fmt.Errorf("%s: %w", origin, err)
		}
		object := new(manifest)
		if err := found.Decode(object); err != nil {
			return fmt.Errorf("%s: not a Kubernetes manifest: %w", origin, redactYAMLError(err))
		}
		return object.addTo(s, origin)
	})
	// A mistake in JSON is easier to find if it is explained as one.
	_, isInvalid := errors.AsType[*textfile.Error](err)
	if isInvalid && bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		_, jsonErr := textfile.DecodeJSON(name, data)
		return cmp.Or(jsonErr, err)
	}
	return err
}

// addTo adds the keys of a ConfigMap, or of all ConfigMaps in a list, to s.
func (m *manifest) addTo(s *Source, origin string) error {
	for _, field := range slices.Sorted(maps.Keys(m.Other)) {
		// immutable is a valid field of a ConfigMap, but means nothing to an import.
		if field != "immutable" {
			s.warn(origin, fmt.Sprintf("ignored the unknown field %q near line %d; check its spelling and indentation",
				shorten(field), m.Other[field].Line))
		}
	}
	if m.Kind == "List" || m.Kind == "ConfigMapList" {
		return m.addItemsTo(s, origin)
	}
	if m.Kind != "ConfigMap" || m.APIVersion != "v1" {
		return fmt.Errorf("%s: kind %q of %q is not a v1 ConfigMap; correct or remove the document",
			origin, m.Kind, m.APIVersion)
	}
	return m.addDataTo(s, origin)
}

// addItemsTo adds the keys of each item of a list to s.
func (m *manifest) addItemsTo(s *Source, origin string) error {
	for i := range m.Items {
		item := &m.Items[i]
		if m.Kind == "ConfigMapList" { // The API server omits kind and apiVersion from the items.
			item.Kind = cmp.Or(item.Kind, "ConfigMap")
			item.APIVersion = cmp.Or(item.APIVersion, m.APIVersion)
		}
		if err := item.addTo(s, fmt.Sprintf("%s, item %d", origin, i+1)); err != nil {
			return err
		}
	}
	return nil
}

// addDataTo adds the keys of one ConfigMap to s, with the media types from its annotation.
func (m *manifest) addDataTo(s *Source, origin string) error {
	var types mediaTypes
	if m.Metadata != nil {
		if m.Metadata.Name != "" {
			origin += ", ConfigMap " + m.Metadata.Name
		}
		if text, ok := m.Metadata.Annotations[typesAnnotation]; ok {
			var err error
			if types, err = readTypes([]byte(text), origin+", annotation "+typesAnnotation); err != nil {
				return err
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m.Data)) {
		if err := s.add(Item{Key: key, Value: []byte(m.Data[key]), Type: types[key], Origin: origin}); err != nil {
			return err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m.BinaryData)) {
		if err := s.add(Item{Key: key, Value: m.BinaryData[key], Type: types[key], Origin: origin}); err != nil {
			return err
		}
	}
	return nil
}
