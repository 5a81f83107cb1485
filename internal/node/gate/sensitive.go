package gate

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// nameSensitive sets the reply's header to the sensitive prefixes that the needs overlap.
// It follows each decision, so the header is at least as new as the reply's data.
func (c *Call) nameSensitive() {
	c.sensitive = ""
	if c.decision != denied {
		c.sensitive = c.policy.FormatSensitive(c.needs)
	}
	if header := c.request.ReplyHeader; c.sensitive != "" && header != nil {
		header[access.SensitiveHeader] = []string{c.sensitive}
	} else {
		delete(header, access.SensitiveHeader)
	}
}

// DescribeSensitive continues DescribeLack if only a sensitive prefix keeps the namespace's
// mode from serving a need. Otherwise it returns "".
func DescribeSensitive(policy *access.Policy, unmet ...access.Need) string {
	for _, need := range unmet {
		if prefixes, mode := policy.Sensitive(need), policy.Mode(need.Namespace); len(prefixes) > 0 && mode != access.Enforced {
			return fmt.Sprintf("; prefix %q is sensitive, so a request that overlaps it needs a rule, also in mode %s; "+
				"ask for other keys, or use credentials that have a rule", prefixes[0], mode)
		}
	}
	return ""
}

// IsSensitive reports whether a key is under a sensitive prefix, by the rules of the latest decision.
func (c *Call) IsSensitive(namespace, key string) bool {
	return len(c.policy.Sensitive(access.Need{Right: access.Read, Namespace: namespace, Name: key})) > 0
}

// hideNames removes from an error the member names of values that may be sensitive.
// Errors end up in logs and statuses, whose readers need no right.
func (c *Call) hideNames(err error) error {
	if c.sensitive == "" {
		return err
	}
	sensitive := func(key string) bool { return c.IsSensitive(c.needs[0].Namespace, key) }
	if wrong, ok := errors.AsType[*config.SchemaError](err); ok { // It doesn't say which key.
		return replaceCause(err, wrong, wrong.WithoutNames())
	}
	if wrong, ok := errors.AsType[*config.RenderError](err); ok && slices.ContainsFunc(wrong.Keys, sensitive) {
		return replaceCause(err, wrong, wrong.WithoutNames())
	}
	if wrong, ok := errors.AsType[*config.OffendingError](err); ok {
		hidden := &config.OffendingError{Keys: slices.Clone(wrong.Keys), More: wrong.More}
		for i, one := range hidden.Keys {
			if sensitive(one.Key) {
				hidden.Keys[i].Violation = one.WithoutNames()
			}
		}
		return replaceCause(err, wrong, hidden)
	}
	return err
}

// replacedError has another cause in place of one. errors.As finds the new cause first.
type replacedError struct {
	text   string
	causes []error
}

func replaceCause(err, old, replacement error) error {
	return &replacedError{strings.Replace(err.Error(), old.Error(), replacement.Error(), 1), []error{replacement, err}}
}

func (e *replacedError) Error() string { return e.text }

func (e *replacedError) Unwrap() []error { return e.causes }
