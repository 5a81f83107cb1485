package exchange

import (
	"encoding/json"
	"io"
)

// clientApplyBytesMax is the largest manifest, as JSON, that kubectl apply can copy into
// an annotation. Annotations hold 256 KiB, and kubectl adds a name and the namespace.
const clientApplyBytesMax = 256<<10 - 256

// ManifestWriter is a Writer of a Kubernetes manifest.
type ManifestWriter interface {
	Writer
	// NeedsServerSideApply reports, after Close, whether the manifest is too large for client-side apply.
	NeedsServerSideApply() bool
}

// manifestOutput encodes one manifest as YAML or JSON.
type manifestOutput struct {
	out       io.Writer
	asJSON    bool
	jsonBytes int
}

func (m *manifestOutput) NeedsServerSideApply() bool { return m.jsonBytes > clientApplyBytesMax }

func (m *manifestOutput) write(manifest any) error {
	object, err := json.Marshal(manifest)
	if err != nil {
		return err
	}
	m.jsonBytes = len(object)
	if m.asJSON {
		object = append(object, '\n')
	} else if object, err = JSONToYAML(object); err != nil {
		return err
	}
	_, err = m.out.Write(object)
	return err
}
