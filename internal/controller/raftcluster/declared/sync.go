package declared

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// Target is the store of a sync, and where the sync records its work.
type Target struct {
	// Store acts as the admin. It must always reach the same member, because most reads are local.
	Store *client.Client
	// LogReplaced gets the rules that a write is about to replace. Access documents have no history.
	LogReplaced func(field plan.Field, rules []access.Rule)
}

// run is one sync.
type run struct {
	Target
	request plan.SyncRequest
	result  plan.SyncResult
	// quotas has an entry for each of the store's namespaces. 0 means no quota.
	quotas map[string]int64
	// sizes has the bytes of each of those namespaces.
	sizes map[string]int64
	// documents caches the access documents by namespace. The store's own is under "".
	documents map[string]*client.AccessState
	// markedDocuments counts the documents that had a mark of declared rules when they were read.
	markedDocuments int
}

// Sync brings the store in line with a request. A field that the store refuses becomes a problem in the result,
// and doesn't stop the others. After an error, only the result's Changed and Ended are complete.
func Sync(ctx context.Context, target Target, request plan.SyncRequest) (plan.SyncResult, error) {
	r := &run{
		Target: target, request: request, quotas: map[string]int64{}, sizes: map[string]int64{},
		documents: map[string]*client.AccessState{},
	}
	r.refuseDuplicates()
	// The store-wide rules gain their new grants first, and lose their old ones last. So a grant that moves
	// between them and a namespace's rules never lapses. For the same reason, a lower mode is set before the rules.
	steps := []func(context.Context) error{
		r.listNamespaces,
		r.addStoreRules,
		r.endDropped,
		r.syncNamespaces,
		r.replaceStoreRules,
		r.endUnlisted,
		r.findUnmanaged,
		r.findMissingSubjects,
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return r.result, err
		}
	}
	return r.result, nil
}

// refuseDuplicates drops all entries of a name that is listed twice, because they would undo each other.
func (r *run) refuseDuplicates() {
	counts := map[string]int{}
	for _, entry := range r.request.Namespaces {
		counts[entry.Name]++
		if counts[entry.Name] == 2 {
			r.refuse(rulesOf(entry.Name), "the namespace is listed twice; merge its entries")
		}
	}
	isDuplicate := func(entry v1.StoreNamespace) bool { return counts[entry.Name] > 1 }
	r.request.Namespaces = slices.DeleteFunc(slices.Clone(r.request.Namespaces), isDuplicate)
}

// listNamespaces reads the quotas. This read is linearizable, so the local reads after it are fresh too.
func (r *run) listNamespaces(ctx context.Context) error {
	namespaces, err := r.Store.Namespaces(ctx, client.ReadOptions{})
	for _, usage := range namespaces {
		r.quotas[usage.Namespace] = usage.QuotaBytes
		r.sizes[usage.Namespace] = usage.Bytes
	}
	return err
}

func (r *run) syncNamespaces(ctx context.Context) error {
	for _, entry := range r.request.Namespaces {
		if err := r.replaceRules(ctx, entry.Name, entry.Rules); err != nil {
			return err
		}
		if err := r.addSensitive(ctx, entry); err != nil {
			return err
		}
		if err := r.setQuota(ctx, entry.Name, entry.Quota); err != nil {
			return err
		}
	}
	return nil
}

// maxQuotaBytes is the store's limit for a quota. The value of a much larger quantity would overflow.
const maxQuotaBytes = 64 << 30

func (r *run) setQuota(ctx context.Context, namespace string, quota *resource.Quantity) error {
	if quota == nil {
		return nil
	}
	field := plan.Field{Namespace: namespace, Name: plan.FieldQuota}
	if quota.Sign() <= 0 || quota.CmpInt64(maxQuotaBytes) > 0 {
		r.refuse(field, fmt.Sprintf("it is %s; set a size above 0 and up to 64Gi, such as 8Mi", quota))
		return nil
	}
	if quota.Value() == r.quotas[namespace] {
		return nil
	}
	return r.change(field, func() error {
		settings := client.NamespaceSettings{QuotaBytes: quota.Value()}
		_, err := r.Store.PutNamespaceSettings(ctx, namespace, settings, client.SettingsOptions{})
		return err
	})
}

// change calls write for a field that differs, and records the outcome. It returns only errors that end the sync.
func (r *run) change(field plan.Field, write func() error) error {
	if r.request.ReadOnly {
		r.postpone(field, "differs from the store")
		return nil
	}
	err := write()
	if err == nil && !slices.Contains(r.result.Changed, field) {
		r.result.Changed = append(r.result.Changed, field)
	}
	return r.recordRejection(field, err)
}

// recordRejection turns the store's rejection of a field into a problem. It returns other errors unchanged.
func (r *run) recordRejection(field plan.Field, err error) error {
	cause := rejectionCause(err)
	if cause == "" {
		return err
	}
	r.refuse(field, cause)
	return nil
}

// rejectionCause returns why the store refuses a write's content. It returns "" for nil, and for an error that a
// retry may fix.
func rejectionCause(err error) string {
	failure, ok := errors.AsType[*client.Error](err)
	if !ok || failure.Code == "" {
		return ""
	}
	transient := failure.Retryable || failure.Outcome == client.Unknown || errors.Is(err, client.ErrChanged)
	if transient || failure.Status == http.StatusUnauthorized {
		return ""
	}
	return cmp.Or(failure.Detail, failure.Title)
}

func (r *run) refuse(field plan.Field, cause string) {
	r.result.Problems = append(r.result.Problems, plan.SyncProblem{Field: field, Cause: cause, Refused: true})
}

func (r *run) postpone(field plan.Field, cause string) {
	r.result.Problems = append(r.result.Problems, plan.SyncProblem{Field: field, Cause: cause})
}
