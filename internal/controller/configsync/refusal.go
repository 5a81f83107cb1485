package configsync

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// The store refuses a write or a rollout that would harm readers. In git, an override must hold for one change only. So
// a resource's annotation names the digest of the rejection, and the store compares that.

// CommitPeriods is how far apart the resources of one commit may arrive, in units of Options.Period.
const CommitPeriods = 4

// refusalDigest matches a digest. An annotation must not get away with "true", which would force every later change.
var refusalDigest = regexp.MustCompile(`^[0-9a-f]{12}$`)

// WithAnnotatedForce returns a context whose changes override the rejection that a resource's annotation names.
func WithAnnotatedForce(ctx context.Context, resource client.Object) context.Context {
	if digest := resource.GetAnnotations()[v1.AnnotationForce]; refusalDigest.MatchString(digest) {
		return store.WithForceDigest(ctx, digest)
	}
	return ctx
}

// Harms returns the harms for which the store has refused a change, or nil for any other error.
func Harms(err error) []store.Harm {
	if refusal, ok := errors.AsType[*store.Error](err); ok {
		return refusal.Harms
	}
	return nil
}

// BreaksRule reports whether the store has refused a change by one of some rules, such as remedy.RuleSchema.
func BreaksRule(err error, rules ...string) bool {
	return slices.ContainsFunc(Harms(err), func(harm store.Harm) bool { return slices.Contains(rules, harm.Rule) })
}

// describeHarms describes a rejection with CodeHarmful. It names only the first harm, so that the remedy fits into a
// message.
func describeHarms(refusal *store.Error) string {
	if len(refusal.Harms) == 0 {
		return refusal.Detail
	}
	text := fmt.Sprintf("The store refuses the change, because it would harm readers: %.600s.", refusal.Harms[0].Message)
	if len(refusal.Harms) > 1 {
		text += " There are more harms, which conclave check lists."
	}
	if BreaksRule(refusal, remedy.RuleSyntax) {
		text += " Name a template in spec.skipSyntax."
	}
	return fmt.Sprintf("%s If you mean the change, add the annotation %s: %q.", text, v1.AnnotationForce, refusal.Digest)
}
