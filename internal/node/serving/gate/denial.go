package gate

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxListedItems limits each list in a denial's message.
const maxListedItems = 10

// denialError returns the error for a denied call: 401 if the credentials are missing or invalid, 503 if the
// node was too busy to verify them, and otherwise 403. It uses only the request and the rules, so it reveals no
// stored key.
func (c *Call) denialError() error {
	switch cause := c.authFailureCause(); {
	case cause == identity.UnknownKey:
		return &problem.Error{Kind: problem.UnknownSigningKey, Cause: string(cause), Detail: c.authErr.Error()}
	case cause != "" && cause != identity.Overload:
		return &problem.Error{Kind: problem.Unauthenticated, Cause: string(cause), Detail: c.authErr.Error()}
	case c.authErr != nil:
		// Only the cause Overload remains.
		return fmt.Errorf("%w: %w", config.ErrOverloaded, c.authErr)
	}
	detail := "the request has no credentials"
	unmet := slices.DeleteFunc(slices.Clone(c.needs), c.May)
	if len(unmet) > 0 {
		detail = DescribeMissing(c.policy, c.caller, unmet...)
	}
	if c.caller.Name != access.Anonymous {
		return problem.Forbidden.Because("%s", detail)
	}
	denial := &problem.Error{Kind: problem.Unauthenticated, Cause: problem.CauseMissing, Detail: detail}
	if c.request.OnlyReads {
		denial.Advice = adviseRule(c.policy, unmet)
	}
	return denial
}

// DescribeMissing names the permissions that a caller lacks. unmet must not be empty. It adds hints for the
// first one: the other keys on which the caller has that right, and why a rule that seems to match the caller
// doesn't. It also says if a sensitive prefix is the cause.
func DescribeMissing(policy *access.Policy, caller access.Caller, unmet ...access.Need) string {
	text := caller.Name + " lacks " + joinTruncated(unmet, access.Need.String)
	var grantedKeys []string
	for _, grant := range policy.GrantsFor(caller, unmet[0].Namespace) {
		if slices.Contains(grant.May, unmet[0].Right) {
			grantedKeys = append(grantedKeys, grant.Keys...)
		}
	}
	if len(grantedKeys) > 0 {
		text += fmt.Sprintf("; it has %s on %s", unmet[0].Right, joinTruncated(grantedKeys, strconv.Quote))
	}
	if subject := policy.Misspelled(caller, unmet[0]); subject != "" {
		text += fmt.Sprintf("; the rules name %q, which differs in letter case; an admin must spell it as conclave whoami does", subject)
	}
	if caller.MissingClaim != "" {
		text += fmt.Sprintf("; it has no teams, because its ID token lacks the claim %s", caller.MissingClaim)
	}
	return text + describeSensitive(policy, unmet)
}

// joinTruncated joins the names of up to maxListedItems items, and counts the rest.
func joinTruncated[T any](list []T, name func(T) string) string {
	var names []string
	for _, item := range list[:min(len(list), maxListedItems)] {
		names = append(names, name(item))
	}
	if len(list) > maxListedItems {
		names = append(names, fmt.Sprintf("and %d more", len(list)-maxListedItems))
	}
	return strings.Join(names, ", ")
}

// redact removes the details that the caller may not see from a request's error. A caller may be allowed to
// write a key, but not to read it. If the write's error could reveal stored data, that caller gets only the
// error's kind. The field names of sensitive values are removed for every caller.
func (c *Call) redact(err error) error {
	if err == nil || c.decision == denied {
		return err
	}
	err = c.hideSensitiveFieldNames(err)
	kind := problem.KindOf(err)
	for _, need := range c.needs {
		if !revealsStoredData(kind, need.Right) {
			continue
		}
		// Ask whether the caller may also read the keys that it tried to change.
		need.Right = access.Read
		if c.May(need) {
			continue
		}
		redacted := kind.Because("%s; the details need %s", kind.Title, need)
		// Keep the write's result, from which the response takes its revision.
		if refused, ok := errors.AsType[*problem.RefusedError](err); ok {
			return &problem.RefusedError{Err: redacted, Result: refused.Result}
		}
		return redacted
	}
	return err
}

// revealsStoredData reports whether an error of a write or rollback may reveal something about the stored keys.
func revealsStoredData(kind *problem.Kind, right access.Right) bool {
	switch right {
	case access.Write:
		// The error may show a schema, or a key's revision.
		return kind == problem.SchemaViolation || kind == problem.RevisionMismatch
	case access.Rollback:
		// A rollback validates stored values, so even its error for a lack of memory can name their keys.
		return kind == problem.SchemaViolation || kind == problem.MemoryFull || kind == problem.Overloaded
	default:
		return false
	}
}
