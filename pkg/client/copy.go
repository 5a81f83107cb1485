package client

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/system/atomicfile"
)

// CopyBytesMax limits an encoded Copy.
const CopyBytesMax = 64 << 20

const copyMagic = "conclave-copy 1 "

// CopySource identifies what a Copy holds: the namespace and the RenderOptions of its document.
type CopySource struct {
	Namespace string   `json:"namespace"`
	Prefix    string   `json:"prefix"`
	Overlays  []string `json:"overlays,omitempty"`
	Release   string   `json:"release,omitempty"`
	Format    Format   `json:"format"`
	Names     Names    `json:"names"`
	// Keys, Profile and Separator are copied from RenderOptions. With Keys, Format may be empty.
	Keys      []string `json:"keys,omitempty"`
	Profile   string   `json:"profile,omitempty"`
	Separator string   `json:"separator,omitempty"`
	// Channel is set for a copy of a channel's stable release.
	Channel string `json:"channel,omitempty"`
}

// Source returns the source of a document that is rendered with these options.
func (o RenderOptions) Source(namespace string) CopySource {
	s := CopySource{
		Namespace: namespace, Prefix: o.Prefix, Overlays: o.Overlays.Prefixes(), Release: o.Release, Channel: o.Channel,
		Format: o.Format, Names: cmp.Or(o.Names, NamesUpper), Keys: o.Keys.Names(),
		Profile: o.Profile, Separator: o.Separator,
	}
	if len(s.Keys) == 0 {
		s.Format = cmp.Or(s.Format, FormatJSON)
	}
	return s
}

// String names all fields. Two sources are the same if their strings are equal.
func (s CopySource) String() string {
	text := fmt.Sprintf("namespace %q, prefix %q, overlays %q, release %q, format %q, names %q",
		s.Namespace, s.Prefix, s.Overlays, s.Release, s.Format, s.Names)
	if s.Channel != "" {
		text += fmt.Sprintf(", channel %q", s.Channel)
	}
	if len(s.Keys) == 0 && s.Profile == "" && s.Separator == "" {
		return text // The agent names its copies by this text, so another text would lose them.
	}
	return text + fmt.Sprintf(", keys %q, profile %q, separator %q", s.Keys, s.Profile, s.Separator)
}

// Copy is a saved document. A program can start from it while the store is unavailable.
type Copy struct {
	Source CopySource `json:"source"`
	// ClusterID may be empty. A copy stays valid when a restore changes the cluster's ID.
	ClusterID string `json:"clusterID,omitempty"`
	// Revision and Time say when the document was read.
	Revision uint64    `json:"revision"`
	Time     time.Time `json:"time"`
	// Layers, Keys, Sources and Warnings are copied from the Document.
	Layers   []string `json:"layers,omitempty"`
	Keys     []int    `json:"keys,omitempty"`
	Sources  []string `json:"sources,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	Document []byte   `json:"-"`
}

// NewCopy returns a copy of a document that was read just now.
func NewCopy(source CopySource, clusterID string, d *Document) *Copy {
	return &Copy{
		Source:    source,
		ClusterID: clusterID,
		Revision:  d.Revision,
		Time:      time.Now().UTC(),
		Layers:    d.Layers,
		Keys:      d.Keys,
		Sources:   d.Sources,
		Warnings:  d.Warnings,
		Document:  d.Bytes,
	}
}

// CheckSource returns an error if the copy was made from another source.
func (c *Copy) CheckSource(want CopySource) error {
	if c.Source.String() != want.String() {
		return fmt.Errorf("the copy is for %v; expected %v", c.Source, want)
	}
	return nil
}

// Encode returns the copy in its file format: a line with the SHA-256 of the rest, a line of JSON with the
// metadata, and the unchanged document.
func (c *Copy) Encode() ([]byte, error) {
	header, err := json.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encode the copy: %w", err)
	}
	body := slices.Concat(header, []byte("\n"), c.Document)
	data := append([]byte(checksumLine(body)+"\n"), body...)
	if len(data) > CopyBytesMax {
		return nil, fmt.Errorf("the copy has %d bytes; the limit is %d", len(data), CopyBytesMax)
	}
	return data, nil
}

func checksumLine(body []byte) string {
	return fmt.Sprintf("%ssha256:%x", copyMagic, sha256.Sum256(body))
}

// DecodeCopy verifies and decodes the result of Encode. Document shares memory with data.
func DecodeCopy(data []byte) (*Copy, error) {
	line, body, _ := bytes.Cut(data, []byte("\n"))
	switch {
	case len(data) > CopyBytesMax:
		return nil, fmt.Errorf("the copy is larger than the limit of %d bytes", CopyBytesMax)
	case !bytes.HasPrefix(line, []byte(copyMagic)):
		return nil, fmt.Errorf("not a copy: expected a first line that starts with %q", copyMagic)
	case string(line) != checksumLine(body):
		return nil, errors.New("the copy is damaged: its checksum doesn't match")
	}
	header, document, _ := bytes.Cut(body, []byte("\n"))
	c := &Copy{Document: document}
	if err := json.Unmarshal(header, c); err != nil {
		return nil, fmt.Errorf("line 2 of the copy: %w", err)
	}
	return c, nil
}

// ReadCopy reads and verifies the copy in a file.
func ReadCopy(name string) (*Copy, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, CopyBytesMax+1))
	if err != nil {
		return nil, err
	}
	return DecodeCopy(data)
}

// WriteFile replaces a file atomically, with mode 0600. It stages the data in
// name+".new", so each file must have a single writer.
func (c *Copy) WriteFile(name string) error {
	data, err := c.Encode()
	if err != nil {
		return err
	}
	return atomicfile.Write(name, data)
}
