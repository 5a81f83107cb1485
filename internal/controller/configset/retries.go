package configset

import (
	"errors"
	"fmt"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A failed ConfigSet is tried again once a period. This file has the exceptions.

// In units of Options.Period:
const (
	// rulesGracePeriods is how long a denied ConfigSet expects its rule. The deploy that brings the ConfigSet may also
	// bring the RaftCluster's rules, which another controller writes.
	rulesGracePeriods = 3
	// maxDetachPeriods limits the backoff of a write that needs schemas detached.
	maxDetachPeriods = 30
)

// retries is what the operator remembers of a ConfigSet's failures. Losing it only causes an earlier retry.
type retries struct {
	// subject identifies the spec, sources and cluster to which the other fields apply.
	subject string
	// deniedSince is when the ConfigSet began to lack a permission or a sensitive prefix, or the zero time.
	deniedSince time.Time
	// refusedSince is when the store first refused a merge with another layer, or the zero time.
	refusedSince time.Time
	// refusal is why the store refused the keys even without their old schemas. Each such attempt costs revisions, so
	// the next one waits for backoff, until nextDetach.
	refusal    error
	backoff    bounded.Backoff
	nextDetach time.Time
}

// loadRetries returns the retries of an observed ConfigSet. They start again after any change of their subject.
func (c *controller) loadRetries(o *observed, s *configsync.Store) *retries {
	if s == nil {
		return new(retries)
	}
	key := client.ObjectKeyFromObject(o.set)
	subject := fmt.Sprintln(o.set.UID, o.set.Generation, o.sourceDigest, s.ClusterID, s.Cluster.Generation)
	stored, _ := c.retries.Load(key)
	r, isKnown := stored.(*retries)
	if !isKnown || r.subject != subject {
		r = &retries{subject: subject}
		c.retries.Store(key, r)
	}
	return r
}

// postponeDetach doubles the backoff, unless the write's error may be gone at the next attempt.
func (r *retries) postponeDetach(err error, period time.Duration, now time.Time) {
	if errors.Is(err, store.ErrChanged) || configsync.Explain(err).Reason == v1.ReasonStoreUnavailable {
		return
	}
	r.refusal = err
	r.backoff.Min, r.backoff.Max = period, maxDetachPeriods*period
	r.nextDetach = now.Add(r.backoff.Next())
}

// recordReason updates deniedSince from Ready's reason.
func (r *retries) recordReason(reason string, now time.Time) {
	isDenied := reason == v1.ReasonForbidden || reason == v1.ReasonKeyNotSensitive
	if !isDenied {
		r.deniedSince = time.Time{}
	} else if r.deniedSince.IsZero() {
		r.deniedSince = now
	}
}

// awaitsRules reports whether a denial is so recent that the operator may be about to write the missing rule.
func (o *observed) awaitsRules(s *configsync.Store, period time.Duration) bool {
	if s == nil || time.Since(o.retries.deniedSince) >= rulesGracePeriods*period {
		return false
	}
	spec := &s.Cluster.Spec
	declaresRules := spec.Store.Namespaces != nil || (spec.Access != nil && spec.Access.Rules != nil)
	return declaresRules || len(o.set.Spec.Schemas) > 0
}
