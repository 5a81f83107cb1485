package raftcluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// statusTimeout limits a status request. Members are polled concurrently, so it also limits the whole poll.
const statusTimeout = time.Second

// MemberClient calls a member's operations API. It must be safe for concurrent use. If a change returns an error
// other than *admin.Problem, its outcome is unknown.
type MemberClient interface {
	// ChangeMembership asks the leader at baseURL for one membership change.
	ChangeMembership(ctx context.Context, baseURL string, access Access, change admin.Change) error
	// TransferLeadership asks the leader at baseURL to transfer leadership to successor.
	TransferLeadership(ctx context.Context, baseURL string, access Access, successor string) error
	// ChangeStore changes the store's settings. Repeating a change is safe.
	ChangeStore(ctx context.Context, baseURL string, access Access, change admin.StoreChange) error
	// Status asks the operations endpoint at baseURL. It returns when ctx ends.
	Status(ctx context.Context, baseURL string, access Access) (*admin.Status, error)
}

// Access holds the credentials and the address for a request to a member.
type Access struct {
	// Token is the operator's bearer token.
	Token string
	// Authorities is the PEM bundle of the CAs that verify members with TLS.
	Authorities string
	// PodIP, if set, is dialed in place of the URL's host. After a pod has moved,
	// a DNS cache may still hold its old address.
	PodIP string
}

// forPod returns a copy of a that dials the pod's IP.
func (a Access) forPod(pod *corev1.Pod) Access {
	a.PodIP = pod.Status.PodIP
	return a
}

// named sets an object's name, puts it in the cluster's namespace and returns it.
func named[T client.Object](object T, cluster *v1.RaftCluster, name string) T {
	object.SetName(name)
	object.SetNamespace(cluster.Namespace)
	return object
}

// ownedObjects returns an empty, named object for each of a cluster's basic objects. Secrets, Jobs and the CA's
// ConfigMap are read separately.
func ownedObjects(cluster *v1.RaftCluster) []client.Object {
	return []client.Object{
		named(&corev1.ServiceAccount{}, cluster, cluster.Name),
		named(&corev1.Service{}, cluster, resources.PeersServiceName(cluster.Name)),
		named(&corev1.Service{}, cluster, cluster.Name),
		named(&corev1.ConfigMap{}, cluster, resources.ConfigMapName(cluster.Name)),
		named(&policyv1.PodDisruptionBudget{}, cluster, cluster.Name),
		named(&networkingv1.NetworkPolicy{}, cluster, cluster.Name),
		named(&appsv1.StatefulSet{}, cluster, cluster.Name),
	}
}

// observe reads everything about one resource. It returns nil when the resource
// is gone.
func (r *Reconciler) observe(ctx context.Context, key types.NamespacedName) (*plan.Observed, error) {
	return r.observeThrough(ctx, key, r.Client)
}

// observeThrough is observe with a choice of reader: the cache or the API server.
func (r *Reconciler) observeThrough(
	ctx context.Context, key types.NamespacedName, reader client.Reader,
) (*plan.Observed, error) {
	cluster := &v1.RaftCluster{}
	if err := reader.Get(ctx, key, cluster); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	now := r.now()
	observed := &plan.Observed{
		Cluster:  cluster,
		Now:      now,
		Owned:    map[string]plan.Object{},
		Operator: resources.OperatorPods{Namespace: r.OwnNamespace, Labels: r.OwnLabels},
		Proxy:    r.Proxy,
	}
	for _, object := range ownedObjects(cluster) {
		found, err := r.read(ctx, reader, object)
		if err != nil {
			return nil, err
		}
		if found {
			observed.Owned[plan.OwnedKey(object, object.GetName())] = object
		}
	}
	access, err := r.observeSecrets(ctx, reader, observed)
	if err != nil {
		return nil, err
	}
	if err := r.observePods(ctx, reader, observed); err != nil {
		return nil, err
	}
	if err := r.observeClaims(ctx, reader, observed); err != nil {
		return nil, err
	}
	if err := r.observeIdentitySecret(ctx, observed); err != nil {
		return nil, err
	}
	if err := r.observeKeySecret(ctx, observed); err != nil {
		return nil, err
	}
	if err := r.observeJobs(ctx, observed); err != nil {
		return nil, err
	}
	if err := r.observeUpgradeSlots(ctx, reader, observed); err != nil {
		return nil, err
	}
	r.observeWarnings(ctx, observed)
	r.observeStrandedVolumes(ctx, observed)
	observed.Zones = r.zones.current(ctx, r.Live, observed)
	r.state.addTo(observed)
	r.watchers.update(observed, access)
	observed.Reports = r.pollMembers(ctx, observed, access)
	r.state.trackFailures(observed)
	r.observeConfigSets(ctx, observed)
	if observed.UsesIdentity() {
		observed.Issuer.KeySetRead = r.signingKeys.current(ctx, observed)
	}
	return observed, nil
}

// read gets an object, and falls back to the API server if reader doesn't have it. The cache may lag behind, and
// it omits an object of the same name that the operator doesn't manage.
func (r *Reconciler) read(ctx context.Context, reader client.Reader, object client.Object) (found bool, err error) {
	key := client.ObjectKeyFromObject(object)
	err = reader.Get(ctx, key, object)
	if apierrors.IsNotFound(err) {
		err = r.Live.Get(ctx, key, object)
	}
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read %T %s: %w", object, key, err)
	}
	return true, nil
}

// observeSecrets notes which Secrets exist and returns the operator's access. The
// tokens are read live, since the operator has no permission to list or watch Secrets.
// Only the cluster's contact watcher keeps the access, until the next reconcile replaces it.
func (r *Reconciler) observeSecrets(
	ctx context.Context, reader client.Reader, observed *plan.Observed,
) (access Access, err error) {
	name := observed.Cluster.Name
	for _, secretName := range plan.TokenSecrets(name) {
		secret, err := r.observeSecret(ctx, observed, secretName)
		if err != nil {
			return Access{}, err
		}
		if secretName == resources.OperatorSecretName(name) && secret != nil {
			access.Token = firstToken(secret)
		}
	}
	err = r.observeCertificates(ctx, reader, observed)
	access.Authorities = string(observed.Certificates.Bundle())
	return access, err
}

// firstToken returns the token that the operator presents, or "" if there is none. For rotation, nodes accept
// several tokens, one per line. The operator uses the first.
func firstToken(secret *corev1.Secret) string {
	for line := range strings.Lines(string(secret.Data[resources.TokenKey])) {
		if token := strings.TrimSpace(line); token != "" {
			return token
		}
	}
	return ""
}

func (r *Reconciler) observePods(ctx context.Context, reader client.Reader, observed *plan.Observed) error {
	pods, err := listPods(ctx, reader, observed.Cluster)
	if err != nil {
		return err
	}
	observed.Pods = pods
	return nil
}

// listPods returns the pods with a member's name, by that name.
func listPods(ctx context.Context, reader client.Reader, cluster *v1.RaftCluster) (map[string]*corev1.Pod, error) {
	var list corev1.PodList
	if err := reader.List(ctx, &list, client.InNamespace(cluster.Namespace), selector(cluster)); err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	pods := make(map[string]*corev1.Pod, len(list.Items))
	for i := range list.Items {
		pod := &list.Items[i]
		if _, ok := resources.PodOrdinal(cluster.Name, pod.Name); ok {
			pods[pod.Name] = pod
		}
	}
	return pods, nil
}

func selector(cluster *v1.RaftCluster) client.MatchingLabels {
	return client.MatchingLabels(resources.SelectorLabels(cluster.Name))
}

// pollMembers concurrently requests the status of every member whose pod is running.
func (r *Reconciler) pollMembers(ctx context.Context, observed *plan.Observed, access Access) map[string]plan.Report {
	reports := make(map[string]plan.Report, len(observed.Pods))
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for name, pod := range observed.Pods {
		if pod.Status.PodIP == "" || !plan.ContainerRuns(pod) {
			continue
		}
		if access.Token == "" {
			reports[name] = plan.Report{Err: plan.NoTokenError(resources.OperatorSecretName(observed.Cluster.Name))}
			continue
		}
		url := observed.OpsURL(name)
		asking.Go(func() {
			status, err := r.Members.Status(ctx, url, access.forPod(pod))
			if status != nil && status.Name != name { // Another pod has taken over the address.
				err = fmt.Errorf("%s responds at the address of %s", status.Name, name)
				status = nil
			}
			mu.Lock()
			defer mu.Unlock()
			reports[name] = plan.Report{Status: status, Err: err}
		})
	}
	asking.Wait()
	return reports
}

// observeCertificates reads the CAs and certificates of a cluster with TLS. It reads the Secrets live.
func (r *Reconciler) observeCertificates(ctx context.Context, reader client.Reader, o *plan.Observed) error {
	if !o.UsesTLS() {
		return nil
	}
	name := o.Cluster.Name
	public := named(&corev1.ConfigMap{}, o.Cluster, resources.CAConfigMapName(name))
	found, err := r.read(ctx, reader, public)
	if err != nil {
		return err
	}
	if found {
		o.Owned[plan.OwnedKey(public, public.Name)] = public
	}
	if o.Certificates.Authorities, err = r.observeSecret(ctx, o, resources.CASecretName(name)); err != nil {
		return err
	}
	if o.Certificates.Leaves, err = r.observeSecret(ctx, o, resources.CertificatesSecretName(name)); err != nil {
		return err
	}
	if o.Certificates.Supplied, err = r.readUserSecret(ctx, o.Cluster, o.Cluster.Spec.TLS.CASecretName); err != nil {
		return err
	}
	o.Certificates.Server, err = r.readUserSecret(ctx, o.Cluster, o.Cluster.Spec.TLS.ServerSecretName)
	return err
}

// readUserSecret returns a Secret that the spec names, or nil. It stays out of o.Owned, so no step changes it.
func (r *Reconciler) readUserSecret(ctx context.Context, cluster *v1.RaftCluster, name string) (*corev1.Secret, error) {
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, nil // The field is empty, or no Secret can have that name.
	}
	secret := named(&corev1.Secret{}, cluster, name)
	err := r.Live.Get(ctx, client.ObjectKeyFromObject(secret), secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", name, err)
	}
	return secret, nil
}

// observeSecret adds a Secret to o.Owned, without its data. It returns the whole Secret if this RaftCluster
// controls it, and nil if it is missing or has no such owner.
func (r *Reconciler) observeSecret(ctx context.Context, o *plan.Observed, name string) (*corev1.Secret, error) {
	secret := named(&corev1.Secret{}, o.Cluster, name)
	err := r.Live.Get(ctx, client.ObjectKeyFromObject(secret), secret)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read Secret %s: %w", name, err)
	}
	bare := secret.DeepCopy()
	bare.Data = nil
	o.Owned[plan.OwnedKey(bare, name)] = bare
	if !metav1.IsControlledBy(secret, o.Cluster) {
		return nil, nil
	}
	return secret, nil
}

// observeClaims reads the cluster's PVCs. While the ConfigMap or the StatefulSet is missing, the PVCs
// distinguish a new cluster from an existing one, so they are read live.
//
// A StatefulSet uses any PVC with the expected name, labeled or not. PVCs that the list lacks are therefore read
// by name: for all current and planned members or, for a new cluster, for all possible members.
func (r *Reconciler) observeClaims(ctx context.Context, reader client.Reader, observed *plan.Observed) error {
	cluster := observed.Cluster
	count := plan.ClaimCount(observed)
	if observed.ConfigMap() == nil || observed.StatefulSet() == nil {
		reader, count = r.Live, v1.MaxReplicas
	}
	var list corev1.PersistentVolumeClaimList
	if err := reader.List(ctx, &list, client.InNamespace(cluster.Namespace), selector(cluster)); err != nil {
		return fmt.Errorf("list volume claims: %w", err)
	}
	observed.Claims = make(map[string]*corev1.PersistentVolumeClaim, len(list.Items))
	for i := range list.Items {
		observed.Claims[list.Items[i].Name] = &list.Items[i]
	}
	for ordinal := range count {
		claim := named(&corev1.PersistentVolumeClaim{}, cluster, resources.ClaimName(cluster.Name, ordinal))
		if observed.Claims[claim.Name] != nil {
			continue
		}
		found, err := r.read(ctx, reader, claim)
		if err != nil {
			return err
		}
		if found {
			observed.Claims[claim.Name] = claim
		}
	}
	return nil
}
