package namespaces

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// requestTimeout limits the requests for one namespace.
const requestTimeout = 20 * time.Second

// Scope lists the namespaces in which the operator has its permissions.
type Scope struct {
	// Clusters are the namespaces in which the operator may manage RaftClusters.
	Clusters []string
	// Config are the namespaces in which it may manage ConfigSets, ConfigExports and ConfigChannels. The namespaces in the
	// chart's configNamespaces aren't in Clusters.
	Config []string
	// Denials holds the API server's error for each namespace that Config lacks.
	Denials map[string]error
}

func (s Scope) equal(other Scope) bool {
	return slices.Equal(s.Clusters, other.Clusters) && slices.Equal(s.Config, other.Config)
}

// Prober finds the operator's Scope.
type Prober struct {
	// Client must read from the API server, not from a cache.
	Client     client.Client
	Namespaces []string
	// ClusterKinds has an empty object of each kind that the RaftCluster controller caches, RaftCluster first.
	ClusterKinds []client.Object
}

// Probe returns the current scope. It fails on any error but a denial, so an outage skips no namespace.
func (p *Prober) Probe(ctx context.Context) (Scope, error) {
	return p.probe(ctx, Scope{})
}

// AwaitChange probes at an interval until the scope differs from the given one, or ctx ends.
// Two probes in a row must differ, because an API server that is starting can deny requests briefly.
func (p *Prober) AwaitChange(ctx context.Context, current Scope, interval time.Duration) error {
	differed := false
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(interval):
		}
		next, err := p.probe(ctx, current)
		if err != nil {
			log.FromContext(ctx).V(1).Info("Could not probe the namespaces", "error", err.Error())
		}
		differs := err == nil && !next.equal(current)
		if differs && differed {
			return nil
		}
		differed = differs
	}
}

// probe returns the current scope, by trying to list the cluster kinds and then the config kinds in each
// namespace. Where known says that the operator already had those permissions, it tries only the first kind, to
// save requests.
func (p *Prober) probe(ctx context.Context, known Scope) (Scope, error) {
	scope := Scope{Denials: map[string]error{}}
	for _, namespace := range p.Namespaces {
		ownedKinds := p.ClusterKinds[1:]
		if slices.Contains(known.Clusters, namespace) {
			ownedKinds = nil
		}
		// The first kind may be the only one tried, so it must be ConfigExport. The FinalizerGuard's Role
		// permits listing the other two, and would hide the loss of the controllers' Role.
		configKinds := []client.Object{&v1.ConfigExport{}, &v1.ConfigSet{}, &v1.ConfigChannel{}}
		if slices.Contains(known.Config, namespace) {
			configKinds = configKinds[:1]
		}
		err := tryList(ctx, p.Client, namespace, p.ClusterKinds[0])
		// The Role of a namespace that is meant only for the config kinds doesn't mention RaftClusters.
		isConfigOnly := apierrors.IsForbidden(err)
		if err == nil {
			err = tryList(ctx, p.Client, namespace, ownedKinds...)
		}
		if err == nil {
			scope.Clusters = append(scope.Clusters, namespace)
		}
		if err == nil || isConfigOnly {
			err = tryList(ctx, p.Client, namespace, configKinds...)
		}
		switch {
		case err == nil:
			scope.Config = append(scope.Config, namespace)
		case apierrors.IsForbidden(err):
			scope.Denials[namespace] = err
		default:
			return Scope{}, fmt.Errorf("check the permissions in namespace %s: %w", namespace, err)
		}
	}
	return scope, nil
}

// tryList lists one object of each kind, and returns the first error. It ignores a kind without a CRD.
func tryList(ctx context.Context, c client.Client, namespace string, kinds ...client.Object) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, kind := range kinds {
		gvk, err := c.GroupVersionKindFor(kind)
		if err != nil {
			return err
		}
		list := &metav1.PartialObjectMetadataList{}
		list.SetGroupVersionKind(gvk.GroupVersion().WithKind(gvk.Kind + "List"))
		err = c.List(ctx, list, client.InNamespace(namespace), client.Limit(1))
		if err != nil && !isMissingCRD(err) {
			return err
		}
	}
	return nil
}

func isMissingCRD(listErr error) bool {
	return meta.IsNoMatchError(listErr) || apierrors.IsNotFound(listErr)
}
