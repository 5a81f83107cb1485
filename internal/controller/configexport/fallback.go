package configexport

import (
	"strings"

	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// encodeFallback encodes a document as a fallback: the file from which conclave agent --fallback starts if it
// can't reach the store.
func encodeFallback(s *configsync.Store, o store.RenderOptions, rendered *store.Document) (string, error) {
	encoded, err := store.NewCopy(o.Source(s.Namespace), s.ClusterID, rendered).Encode()
	return string(encoded), err
}

// sourcesAndDocument reduces a fallback to its sources and document, so a later read of the
// same document is no change. It returns other values unchanged.
func sourcesAndDocument(value string) string {
	saved, err := store.DecodeCopy([]byte(value))
	if err != nil {
		return value
	}
	return saved.Source.String() + strings.Join(saved.Sources, "\n") + string(saved.Document)
}
