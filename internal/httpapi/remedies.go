package httpapi

import (
	"errors"

	"github.com/conclave-dev/conclave/internal/remedy"
	"github.com/conclave-dev/conclave/pkg/config"
)

// remedies says, for each error code, what the caller can do about it.
var remedies = remedy.ByCode

// addRemedy appends the code's remedy to the detail. It is not a field of its own,
// because clients generated from the OpenAPI document may refuse unknown fields.
func (p *problem) addRemedy(k *kind, err error) {
	if p.Cause != "" && p.Cause != causeMissing {
		return // Each cause names its own remedy.
	}
	switch k {
	case errMalformed, errUnsupported, kindInvalid, errMediaType, kindLevel, kindDiskFull, kindMemoryFull:
	// These details name a more specific remedy.
	case kindInternal:
		// The cause goes only to the log.
		p.Detail = remedies[k.code]
	default:
		if weak := (*weakTagError)(nil); !errors.As(err, &weak) && !errors.Is(err, config.ErrAccessFull) {
			p.Detail += ". " + remedies[k.code]
		}
	}
}
