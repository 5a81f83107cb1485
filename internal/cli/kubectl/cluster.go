package kubectl

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	resourceType = "raftclusters.conclave.dev"
	// membersMax limits the pods that a tunnel tries.
	membersMax = 16
)

// resource is the part of a RaftCluster that a client needs.
type resource struct {
	Metadata struct{ Name, Namespace, UID string }
	Spec     struct {
		Replicas int
		TLS      struct{ Mode string }
		Access   struct {
			Audience                string
			TokenLifetimeMaxSeconds int64
		}
	}
	Status struct {
		Members []struct {
			Name  string
			Ready bool
		}
	}
}

// Cluster is a RaftCluster that Find has read.
type Cluster struct {
	Name, Namespace string
	TLS             bool

	config   Config
	resource resource
}

// UID returns the RaftCluster's UID, which distinguishes RaftClusters of the same name in different Kubernetes
// clusters.
func (c *Cluster) UID() string { return c.resource.Metadata.UID }

// Find reads the named RaftCluster or, for "", the only one in the namespace.
func Find(ctx context.Context, config Config, name string) (*Cluster, error) {
	out, err := config.output(ctx, "get", strings.TrimSuffix(resourceType+"/"+name, "/"), "--output=json")
	if err != nil {
		return nil, err
	}
	// kubectl prints one object for a name, and otherwise a list.
	var reply struct {
		resource
		Items []resource
	}
	if err := json.Unmarshal(out, &reply); err != nil {
		return nil, fmt.Errorf("decode the output of kubectl get %s: %w", resourceType, err)
	}
	r := reply.resource
	if name == "" {
		if r, err = onlyCluster(reply.Items); err != nil {
			return nil, err
		}
	}
	config = config.Pinned(ctx, r.Metadata.Namespace)
	return &Cluster{Name: r.Metadata.Name, Namespace: config.Namespace,
		TLS: r.Spec.TLS.Mode != "Disabled", config: config, resource: r}, nil
}

func onlyCluster(all []resource) (resource, error) {
	switch len(all) {
	case 0:
		return resource{}, errors.New("the Kubernetes namespace has no RaftCluster; find one with kubectl get raftclusters -A, then pass -n NAMESPACE")
	case 1:
		return all[0], nil
	}
	var names []string
	for _, r := range all {
		names = append(names, r.Metadata.Name)
	}
	return resource{}, fmt.Errorf("namespace %s has the RaftClusters %s; choose one with --cluster",
		all[0].Metadata.Namespace, strings.Join(names, ", "))
}

// pods returns the names of the members' pods, the ready members first. It includes the unready members, because
// the status may be stale, and a member without a quorum still serves local reads.
func (c *Cluster) pods() []string {
	var pods []string
	add := func(pod string) {
		if len(pods) < membersMax && !slices.Contains(pods, pod) {
			pods = append(pods, pod)
		}
	}
	for _, ready := range []bool{true, false} {
		for _, member := range c.resource.Status.Members {
			if member.Ready == ready {
				add(member.Name)
			}
		}
	}
	// Add the pods that the spec implies, in case the status doesn't list them yet.
	for ordinal := range min(max(c.resource.Spec.Replicas, 1), membersMax) {
		add(fmt.Sprintf("%s-%d", c.Name, ordinal))
	}
	return pods
}

// CA returns the cluster's CA certificates as PEM.
func (c *Cluster) CA(ctx context.Context) ([]byte, error) {
	return c.config.output(ctx, "get", "configmap/"+c.Name+"-ca", `--output=jsonpath={.data.ca\.crt}`)
}

// AdminToken returns the first token of the cluster's admin Secret.
func (c *Cluster) AdminToken(ctx context.Context) (string, error) {
	out, err := c.config.output(ctx, "get", "secret/"+c.Name+"-admin", "--output=jsonpath={.data.token}")
	if err != nil {
		return "", err
	}
	text, err := base64.StdEncoding.DecodeString(string(out))
	tokens := strings.Fields(string(text))
	if err != nil || len(tokens) == 0 {
		return "", fmt.Errorf(`the Secret %s-admin has no token under the key "token"; check the RaftCluster's conditions`, c.Name)
	}
	return tokens[0], nil
}

// AccountToken creates a token with the cluster's audience for the ServiceAccount
// [NAMESPACE/]NAME. The cluster's limit may shorten the lifetime.
func (c *Cluster) AccountToken(ctx context.Context, account string, lifetime time.Duration) (string, error) {
	config, spec := c.config, c.resource.Spec.Access
	if namespace, name, ok := strings.Cut(account, "/"); ok {
		config.Namespace, account = namespace, name
	}
	// kubectl would take a name that starts with a dash for a flag.
	if config.Namespace == "" || account == "" || account[0] == '-' {
		return "", fmt.Errorf("%q is not a ServiceAccount; use NAME or NAMESPACE/NAME", config.Namespace+"/"+account)
	}
	if spec.TokenLifetimeMaxSeconds > 0 {
		lifetime = min(lifetime, time.Duration(spec.TokenLifetimeMaxSeconds)*time.Second)
	}
	audience := cmp.Or(spec.Audience, c.Name+"."+c.Namespace+".svc")
	if strings.HasPrefix(audience, "https://") || strings.HasPrefix(audience, "kubernetes.default") {
		// The members could replay such a token to the Kubernetes API server.
		return "", fmt.Errorf("the cluster's audience %q may be the API server's; change spec.access.audience, or pass --client-token-file", audience)
	}
	out, err := config.output(ctx, "create", "token", "--audience="+audience, "--duration="+lifetime.String(), account)
	return strings.TrimSpace(string(out)), err
}
