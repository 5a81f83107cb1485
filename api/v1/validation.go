package v1

import (
	"maps"
	"math"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// MaxNameLength is the longest name of a RaftCluster. Its pods' label
// controller-revision-hash holds the name and a hash, within 63 characters.
const MaxNameLength = 45

// MaxReplicas is the largest number of members.
const MaxReplicas = 7

// Validate returns all errors in the resource. It repeats the schema's rules,
// because a resource may predate a rule or an admin may have edited the CRD.
// Only the schema checks immutable fields, and only the API server checks fields
// that the operator copies into other objects, such as affinity.
func (c *RaftCluster) Validate() field.ErrorList {
	spec := field.NewPath("spec")
	inherited := c.Spec.InheritedMetadata
	return slices.Concat(
		validateName(c.Name),
		oneOf(spec.Child("replicas"), c.Spec.Replicas, 1, 3, 5, 7),
		oneOf(spec.Child("reconcilePolicy"), c.Spec.ReconcilePolicy, ReconcileManaged, ReconcilePaused),
		c.Spec.Image.validate(spec.Child("image")),
		c.Spec.Storage.validate(spec.Child("storage")),
		c.Spec.Store.validate(spec.Child("store")),
		c.Spec.Update.validate(spec.Child("update")),
		c.Spec.Recovery.MemberReplacement.validate(spec.Child("recovery", "memberReplacement")),
		c.Spec.Recovery.QuorumLoss.validate(spec.Child("recovery", "quorumLoss")),
		c.Spec.Raft.validate(spec.Child("raft")),
		c.Spec.Client.validate(spec.Child("client")),
		c.Spec.TLS.validate(spec.Child("tls")),
		c.Spec.validateClientPorts(spec.Child("client", "plaintext")),
		c.Spec.Access.validate(spec.Child("access")),
		c.Spec.validateDeclaredAccess(spec),
		c.Spec.ConfigFrom.validate(spec.Child("configFrom")),
		c.Spec.Backup.validate(spec.Child("backup")),
		c.Spec.Encryption.validate(spec.Child("encryption")),
		c.Spec.Bootstrap.Restore.validate(spec.Child("bootstrap", "restore")),
		validateMetadata(spec.Child("inheritedMetadata"), inherited.Labels, inherited.Annotations),
		oneOfIfSet(spec.Child("logLevel"), c.Spec.LogLevel, LogDebug, LogInfo, LogWarn, LogError),
		validateMetadata(spec.Child("jobs"), c.Spec.Jobs.Labels, c.Spec.Jobs.Annotations),
		c.Spec.Jobs.Resources.validate(spec.Child("jobs", "resources")),
		c.Spec.Pod.validate(spec.Child("pod")),
		c.Spec.NetworkPolicy.validate(spec.Child("networkPolicy")),
		c.Spec.DisruptionBudget.validate(spec.Child("disruptionBudget")),
	)
}

func validateName(name string) field.ErrorList {
	path := field.NewPath("metadata", "name")
	errs := maxLength(path, name, MaxNameLength)
	for _, problem := range validation.IsDNS1035Label(name) {
		errs = append(errs, field.Invalid(path, name, problem))
	}
	return errs
}

func (i *ImageSpec) validate(path *field.Path) field.ErrorList {
	errs := slices.Concat(
		maxLength(path.Child("reference"), i.Reference, 512),
		matches(path.Child("reference"), i.Reference, noWhiteSpace, "must not contain white space"),
		oneOf(path.Child("pullPolicy"), i.PullPolicy, corev1.PullAlways, corev1.PullIfNotPresent, corev1.PullNever),
		maxItems(path.Child("pullSecrets"), len(i.PullSecrets), 8),
	)
	seen := map[string]bool{}
	for n, secret := range i.PullSecrets {
		path := path.Child("pullSecrets").Index(n)
		if secret.Name == "" {
			errs = append(errs, field.Required(path.Child("name"), "must name a Secret"))
		}
		errs = append(errs, maxLength(path.Child("name"), secret.Name, 253)...)
		if seen[secret.Name] {
			errs = append(errs, field.Duplicate(path, secret.Name))
		}
		seen[secret.Name] = true
	}
	return errs
}

func (s *StorageSpec) validate(path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if s.Size.Sign() <= 0 {
		errs = append(errs, field.Invalid(path.Child("size"), s.Size.String(), "must be above zero"))
	}
	if s.StorageClassName != nil {
		errs = append(errs, maxLength(path.Child("storageClassName"), *s.StorageClassName, 253)...)
	}
	return slices.Concat(errs,
		oneOf(path.Child("retention", "whenDeleted"), s.Retention.WhenDeleted, RetentionRetain, RetentionDelete),
		oneOf(path.Child("retention", "whenScaled"), s.Retention.WhenScaled, RetentionRetain, RetentionDelete),
	)
}

func (u *UpdateSpec) validate(path *field.Path) field.ErrorList {
	return slices.Concat(
		within(path.Child("leaderTransferTimeoutSeconds"), u.LeaderTransferTimeoutSeconds, 1, 600),
		within(path.Child("memberReadyTimeoutSeconds"), u.MemberReadyTimeoutSeconds, 10, 86400),
	)
}

func (m *MemberReplacementSpec) validate(path *field.Path) field.ErrorList {
	return slices.Concat(
		oneOf(path.Child("mode"), m.Mode, ReplacementAutomatic, ReplacementManual),
		within(path.Child("afterSeconds"), m.AfterSeconds, 60, 604800),
	)
}

func (q *QuorumLossSpec) validate(path *field.Path) field.ErrorList {
	return slices.Concat(
		oneOf(path.Child("mode"), q.Mode, QuorumLossManual),
		maxLength(path.Child("survivor"), q.Survivor, 63),
		matches(path.Child("survivor"), q.Survivor, memberName, "must be the name of a member"),
		maxLength(path.Child("confirmClusterID"), q.ConfirmClusterID, 32),
		matches(path.Child("confirmClusterID"), q.ConfirmClusterID, clusterID, "must be 32 hexadecimal digits"),
	)
}

func (r *RaftSpec) validate(path *field.Path) field.ErrorList {
	errs := slices.Concat(
		multipleWithin(path.Child("heartbeatIntervalMilliseconds"), r.HeartbeatIntervalMilliseconds, 10, 10000, 10),
		multipleWithin(path.Child("electionTimeoutMinMilliseconds"), r.ElectionTimeoutMinMilliseconds, 50, 60000, 10),
		multipleWithin(path.Child("electionTimeoutMaxMilliseconds"), r.ElectionTimeoutMaxMilliseconds, 60, 120000, 10),
		within(path.Child("snapshotThresholdEntries"), r.SnapshotThresholdEntries, 100, 10000000),
	)
	if int64(r.ElectionTimeoutMinMilliseconds) < 5*int64(r.HeartbeatIntervalMilliseconds) {
		errs = append(errs, field.Invalid(path.Child("electionTimeoutMinMilliseconds"), r.ElectionTimeoutMinMilliseconds,
			"must be at least five times heartbeatIntervalMilliseconds"))
	}
	if r.ElectionTimeoutMaxMilliseconds <= r.ElectionTimeoutMinMilliseconds {
		errs = append(errs, field.Invalid(path.Child("electionTimeoutMaxMilliseconds"), r.ElectionTimeoutMaxMilliseconds,
			"must be above electionTimeoutMinMilliseconds"))
	}
	return errs
}

// validateClientPorts requires at least one client port.
func (s *RaftClusterSpec) validateClientPorts(path *field.Path) field.ErrorList {
	if s.TLS.Mode == TLSDisabled && s.Client.Plaintext == PlaintextDisabled {
		return field.ErrorList{field.Forbidden(path, "can't be Disabled together with tls.mode, or no client gets in; enable one of them")}
	}
	return nil
}

func (c *ClientSpec) validate(path *field.Path) field.ErrorList {
	hosts := path.Child("hosts")
	errs := maxItems(hosts, len(c.Hosts), 32)
	for i, host := range c.Hosts {
		errs = append(errs, maxLength(hosts.Index(i), host, 253)...)
		errs = append(errs, matches(hosts.Index(i), host, hostName,
			"must be a name of lower case letters, digits, '-' and '.', whose last label may be '*'")...)
		if slices.Contains(c.Hosts[:i], host) {
			errs = append(errs, field.Duplicate(hosts.Index(i), host))
		}
	}
	return slices.Concat(errs,
		oneOf(path.Child("plaintext"), c.Plaintext, PlaintextEnabled, PlaintextDisabled),
		oneOfIfSet(path.Child("console"), c.Console, ConsoleEnabled, ConsoleDisabled),
		c.Service.validate(path.Child("service")),
	)
}

func (s *ServiceSpec) validate(path *field.Path) field.ErrorList {
	ranges := path.Child("loadBalancerSourceRanges")
	errs := slices.Concat(
		oneOf(path.Child("type"), s.Type,
			corev1.ServiceTypeClusterIP, corev1.ServiceTypeNodePort, corev1.ServiceTypeLoadBalancer),
		maxItems(path.Child("annotations"), len(s.Annotations), 32),
		forbidPrefixes(path.Child("annotations"), s.Annotations, "conclave.dev/"),
		maxItems(ranges, len(s.LoadBalancerSourceRanges), 64),
		maxLength(path.Child("loadBalancerClass"), s.LoadBalancerClass, 317),
		oneOfIfSet(path.Child("trafficDistribution"), s.TrafficDistribution,
			"PreferClose", "PreferSameZone", "PreferSameNode"),
	)
	for i, cidr := range s.LoadBalancerSourceRanges {
		if _, ok := parseBlock(cidr); !ok {
			errs = append(errs, field.Invalid(ranges.Index(i), cidr, "must be a CIDR, such as 10.0.0.0/8"))
		}
	}
	needsLoadBalancer := s.LoadBalancerClass != "" || len(s.LoadBalancerSourceRanges) > 0
	if needsLoadBalancer && s.Type != corev1.ServiceTypeLoadBalancer {
		errs = append(errs,
			field.Forbidden(path, "loadBalancerClass and loadBalancerSourceRanges need type LoadBalancer"))
	}
	return errs
}

func (t *TLSSpec) validate(path *field.Path) field.ErrorList {
	errs := slices.Concat(
		oneOf(path.Child("mode"), t.Mode, TLSOperator, TLSDisabled),
		maxLength(path.Child("caSecretName"), t.CASecretName, 253),
		maxLength(path.Child("serverSecretName"), t.ServerSecretName, 253),
	)
	if t.ServerSecretName != "" && t.Mode == TLSDisabled {
		errs = append(errs, field.Forbidden(path.Child("serverSecretName"), "needs mode Operator"))
	}
	if t.CASecretName != "" && t.Mode == TLSDisabled {
		errs = append(errs, field.Forbidden(path.Child("caSecretName"), "needs mode Operator"))
	}
	return errs
}

func validateMetadata(path *field.Path, labels, annotations map[string]string) field.ErrorList {
	// The operator never sets this label, and some admission policies require it.
	otherLabels := maps.Clone(labels)
	delete(otherLabels, "app.kubernetes.io/version")
	return slices.Concat(
		maxItems(path.Child("labels"), len(labels), 32),
		forbidPrefixes(path.Child("labels"), otherLabels, "conclave.dev/", "app.kubernetes.io/"),
		maxItems(path.Child("annotations"), len(annotations), 32),
		forbidPrefixes(path.Child("annotations"), annotations, "conclave.dev/"),
	)
}

func (p *PodSpec) validate(path *field.Path) field.ErrorList {
	return slices.Concat(
		validateMetadata(path, p.Labels, p.Annotations),
		oneOfIfSet(path.Child("spreadAcross"), p.SpreadAcross, SpreadNodes, SpreadZones),
		p.Resources.validate(path.Child("resources")),
		maxItems(path.Child("topologySpreadConstraints"), len(p.TopologySpreadConstraints), 8),
		maxItems(path.Child("tolerations"), len(p.Tolerations), 32),
		maxItems(path.Child("nodeSelector"), len(p.NodeSelector), 32),
		maxLength(path.Child("priorityClassName"), p.PriorityClassName, 253),
		within(path.Child("terminationGracePeriodSeconds"), p.TerminationGracePeriodSeconds, 10, 600),
		p.SecurityContext.validate(path.Child("securityContext")),
	)
}

func (r *PodResources) validate(path *field.Path) field.ErrorList {
	if r == nil {
		return nil
	}
	return slices.Concat(
		maxItems(path.Child("requests"), len(r.Requests), 16),
		maxItems(path.Child("limits"), len(r.Limits), 16),
	)
}

func (s *PodSecurityContext) validate(path *field.Path) field.ErrorList {
	if s == nil {
		return nil
	}
	return slices.Concat(
		withinIfSet(path.Child("runAsUser"), s.RunAsUser, 1, math.MaxInt32),
		withinIfSet(path.Child("runAsGroup"), s.RunAsGroup, 0, math.MaxInt32),
		withinIfSet(path.Child("fsGroup"), s.FSGroup, 0, math.MaxInt32),
	)
}
