package httpapi

import (
	"errors"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/remedy"
	"github.com/conclave-dev/conclave/pkg/config"
)

// remedies says, for each error code, what the caller can do about it.
var remedies = remedy.ByCode

// addRemedy appends the code's remedy to the detail. It is not a field of its own,
// because clients generated from the OpenAPI document may refuse unknown fields.
func (p *problemBody) addRemedy(k *problem.Kind, err error) {
	if p.Cause != "" && p.Cause != problem.CauseMissing {
		return // Each cause names its own remedy.
	}
	switch k {
	case problem.Malformed, problem.Unsupported, problem.Invalid, problem.UnsupportedMediaType, problem.FeatureLevel, problem.DiskFull, problem.MemoryFull:
	// These details name a more specific remedy.
	case problem.Internal:
		// The cause goes only to the log.
		p.Detail = remedies[k.Code]
	default:
		if weak := (*weakTagError)(nil); !errors.As(err, &weak) && !errors.Is(err, config.ErrAccessFull) {
			p.Detail += ". " + remedies[k.Code]
		}
	}
}
