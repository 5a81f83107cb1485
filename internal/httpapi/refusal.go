package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/identity"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// causeMissing is the cause of a 401 for a request without credentials.
const causeMissing = "missing"

// maxNamed bounds each list in a refusal.
const maxNamed = 10

// cause returns why the credentials are invalid, or "".
func (p *permit) cause() identity.Cause {
	if invalid, ok := errors.AsType[*identity.Error](p.invalid); ok {
		return invalid.Cause
	}
	return ""
}

// refusal explains a denial from the request and the rules alone.
func (p *permit) refusal() error {
	switch cause := p.cause(); {
	case cause == identity.UnknownKey:
		return &requestError{kind: errUnknownKey, cause: string(cause), detail: p.invalid.Error()}
	case cause != "" && cause != identity.Overload:
		return &requestError{kind: errNoIdentity, cause: string(cause), detail: p.invalid.Error()}
	case p.invalid != nil:
		return fmt.Errorf("%w: %w", config.ErrOverloaded, p.invalid)
	}
	detail := "the request has no credentials"
	if unmet := slices.DeleteFunc(slices.Clone(p.needs), p.may); len(unmet) > 0 {
		detail = describeLack(p.policy, p.caller.Name, unmet...)
	}
	if p.caller.Name == access.Anonymous {
		return &requestError{kind: errNoIdentity, cause: causeMissing, detail: detail}
	}
	return errForbidden.because("%s", detail)
}

// describeLack names unmet needs, and where who does have the first one's right.
func describeLack(policy *access.Policy, who string, unmet ...access.Need) string {
	text := who + " lacks " + nameSome(unmet, access.Need.String)
	var held []string
	for _, grant := range policy.Grants(who, unmet[0].Namespace) {
		if slices.Contains(grant.May, unmet[0].Right) {
			held = append(held, grant.Keys...)
		}
	}
	if len(held) > 0 {
		text += fmt.Sprintf("; it has %s on %s", unmet[0].Right, nameSome(held, strconv.Quote))
	}
	return text
}

func nameSome[T any](list []T, name func(T) string) string {
	var names []string
	for _, item := range list[:min(len(list), maxNamed)] {
		names = append(names, name(item))
	}
	if len(list) > maxNamed {
		names = append(names, fmt.Sprintf("and %d more", len(list)-maxNamed))
	}
	return strings.Join(names, ", ")
}

// challenge completes a 401 (RFC 6750, section 3).
func (p *problem) challenge(header http.Header, err error) {
	own, ok := errors.AsType[*requestError](err)
	if !ok || own.cause == "" {
		return
	}
	value := `Bearer realm="conclave"`
	if p.Cause = own.cause; p.Cause != causeMissing {
		value += `, error="invalid_token"`
	}
	header.Set("WWW-Authenticate", value)
}

// byeReason is why a watch ends after its permit failed with err.
func (p *permit) byeReason(err error) string {
	switch cause := p.cause(); {
	case cause == identity.Expired || cause == identity.UnknownKey:
		return "expired" // A new token helps.
	case errors.Is(err, config.ErrOverloaded):
		return kindOverloaded.code
	}
	return errForbidden.code
}

// redact removes revisions, key names and schema contents from the error of a
// write, unless the caller may read everything that the write names.
func (p *permit) redact(err error) error {
	if err == nil || p.verdict == denied {
		return err
	}
	k := kindOf(err)
	for _, need := range p.needs {
		// A rollback validates stored values, so a lack of memory can name their keys too.
		revealing := (k == kindSchema || k == kindConflict) && need.Right == access.Write ||
			(k == kindSchema || k == kindMemoryFull || k == kindOverloaded) && need.Right == access.Rollback
		if need.Right = access.Read; !revealing || p.may(need) {
			continue
		}
		redacted := k.because("%s; the details need %s", k.title, need)
		if refused, ok := errors.AsType[*refusedError](err); ok {
			return &refusedError{redacted, refused.result}
		}
		return redacted
	}
	return err
}
