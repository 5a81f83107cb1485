package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/plan"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// Limits of one read of the issuer and its keys.
const (
	keySetTimeout  = 3 * time.Second
	keySetBytesMax = 256 << 10
)

// keySource reads the API server's token issuer and signing keys, once for all clusters.
type keySource struct {
	api rest.Interface

	mu   sync.Mutex
	last plan.KeySetRead
}

// current returns the last read, after a new one if the cluster needs it.
func (s *keySource) current(ctx context.Context, o *plan.Observed) plan.KeySetRead {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !plan.KeySetDue(o, s.last) {
		return s.last
	}
	if set, err := s.read(ctx, o.Now); err != nil {
		s.last.Tried, s.last.ReadError = o.Now, err.Error()
	} else {
		s.last = plan.KeySetRead{KeySet: set, Tried: o.Now}
	}
	return s.last
}

// read ignores the discovery document's jwks_uri, which pods often can't reach.
func (s *keySource) read(ctx context.Context, now time.Time) (plan.KeySet, error) {
	ctx, cancel := context.WithTimeout(ctx, keySetTimeout)
	defer cancel()
	var published struct {
		Issuer string            `json:"issuer"`
		Keys   []json.RawMessage `json:"keys"`
	}
	for _, path := range []string{"/.well-known/openid-configuration", "/openid/v1/jwks"} {
		if err := s.get(ctx, path, &published); err != nil {
			return plan.KeySet{}, fmt.Errorf("GET %s: %w", path, err)
		}
	}
	return plan.NewKeySet(published.Issuer, published.Keys, now)
}

func (s *keySource) get(ctx context.Context, path string, into any) error {
	body, err := s.api.Get().AbsPath(path).Stream(ctx)
	if err != nil {
		return err
	}
	defer body.Close()
	return json.NewDecoder(io.LimitReader(body, keySetBytesMax)).Decode(into)
}

func (r *Reconciler) observeIdentitySecret(ctx context.Context, o *plan.Observed) (err error) {
	if o.UsesIdentity() {
		o.Issuer.Secret, err = r.observeSecret(ctx, o, resources.IdentitySecretName(o.Cluster.Name))
	}
	return err
}

// deliverKeys updates the identity Secret and reports whether it changed something.
// It runs beside the pass's step, so keys arrive while the operator is stalled.
func (r *Reconciler) deliverKeys(ctx context.Context, o *plan.Observed, next plan.Plan) bool {
	secret, stalePods, version := plan.IdentityUpdate(o, next)
	if secret != nil {
		err := r.apply(ctx, o, secret, o.Owned[plan.OwnedKey(secret, secret.Name)])
		o.Issuer.WriteError = lastingError(err)
		if err == nil {
			ctrl.LoggerFrom(ctx).Info("Updated the token issuer and its keys", "secret", secret.Name)
		}
		return o.Issuer.WriteError == ""
	}
	for _, name := range stalePods {
		marked := o.Pods[name].DeepCopy()
		metav1.SetMetaDataAnnotation(&marked.ObjectMeta, v1.AnnotationIdentity, version)
		if err := r.Client.Patch(ctx, marked, client.MergeFrom(o.Pods[name]), client.FieldOwner(FieldManager)); err != nil {
			ctrl.LoggerFrom(ctx).V(1).Info("The pod gets its keys at the kubelet's next sync", "pod", name, "error", err.Error())
			return false
		}
	}
	return len(stalePods) > 0
}

// lastingError is the text of an error that a fresh observation won't cure, or "".
func lastingError(err error) string {
	if err == nil || onlyOutdated(err) {
		return ""
	}
	return err.Error()
}
