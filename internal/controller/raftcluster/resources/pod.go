package resources

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// ContainerName is the name of the pods' one container.
const ContainerName = "node"

// userID is the default user and group that the node runs as, and that owns its volume.
const userID = 65532

// rfc3339 is the layout of a time in an object's JSON.
const rfc3339 = "2006-01-02T15:04:05Z07:00"

// podTemplate returns the members' pod template. It doesn't depend on the number of members.
func podTemplate(in Input) corev1.PodTemplateSpec {
	pod := in.Cluster.Spec.Pod
	inherited := in.Cluster.Spec.InheritedMetadata
	labels := merged(inherited.Labels, pod.Labels, Labels(in.Cluster.Name))
	hash := map[string]string{v1.AnnotationConfigHash: configHash(in)}
	annotations := merged(inherited.Annotations, pod.Annotations, hash)
	if restarted := in.Cluster.Spec.RestartedTime; restarted != nil {
		annotations[v1.AnnotationRestartedTime] = restarted.UTC().Format(rfc3339)
	}
	return corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: annotations},
		Spec: corev1.PodSpec{
			ServiceAccountName:            in.Cluster.Name,
			AutomountServiceAccountToken:  ptr.To(false),
			EnableServiceLinks:            ptr.To(false),
			SecurityContext:               podSecurity(pod.SecurityContext),
			TerminationGracePeriodSeconds: ptr.To(pod.TerminationGracePeriodSeconds),
			ImagePullSecrets:              pullSecrets(in),
			Affinity:                      affinity(in),
			TopologySpreadConstraints:     spreadConstraints(in),
			Tolerations:                   pod.Tolerations,
			NodeSelector:                  pod.NodeSelector,
			PriorityClassName:             pod.PriorityClassName,
			Containers:                    []corev1.Container{nodeContainer(in)},
			Volumes:                       []corev1.Volume{configVolume(in)},
		},
	}
}

// podSecurity returns a security context that meets the restricted Pod Security Standard. With the default IDs,
// the kubelet changes the volume's ownership only if its root directory doesn't match, because that takes
// minutes on a large volume.
func podSecurity(ids *v1.PodSecurityContext) *corev1.PodSecurityContext {
	security := &corev1.PodSecurityContext{
		RunAsNonRoot:        ptr.To(true),
		RunAsUser:           ptr.To[int64](userID),
		RunAsGroup:          ptr.To[int64](userID),
		FSGroup:             ptr.To[int64](userID),
		FSGroupChangePolicy: ptr.To(corev1.FSGroupChangeOnRootMismatch),
		SeccompProfile:      &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
	}
	if ids != nil {
		security.RunAsUser = ids.RunAsUser
		security.RunAsGroup = ids.RunAsGroup
		security.FSGroup = ids.FSGroup
		// The user ID may change later, and a node's files are private to their owner. OnRootMismatch looks at
		// the root directory's group, not its user. So the kubelet would skip the volume, and the new user
		// couldn't read the files.
		security.FSGroupChangePolicy = ptr.To(corev1.FSGroupChangeAlways)
	}
	return security
}

func nodeContainer(in Input) corev1.Container {
	return corev1.Container{
		Name:            ContainerName,
		Image:           in.Image(),
		ImagePullPolicy: in.Cluster.Spec.Image.PullPolicy,
		Command:         []string{"/node"},
		Args:            nodeArguments(in),
		Env:             slices.Concat(cliEnv(in), in.Proxy.Variables()),
		Ports:           containerPorts(in),
		Resources: corev1.ResourceRequirements{
			Requests: roundQuantities(in.Cluster.Spec.Pod.Resources.Requests),
			Limits:   roundQuantities(in.Cluster.Spec.Pod.Resources.Limits),
		},
		ResizePolicy: resizePolicy(in),
		// Allow five minutes, because a node may replay a long log before it responds.
		StartupProbe: probe(in, "/livez", probeTiming{periodSeconds: 1, timeoutSeconds: 5, failures: 300}),
		// Allow a minute, because killing a node that is only waiting for its disk makes things worse.
		LivenessProbe:   probe(in, "/livez", probeTiming{periodSeconds: 10, timeoutSeconds: 5, failures: 6}),
		ReadinessProbe:  probe(in, "/readyz", probeTiming{periodSeconds: 2, timeoutSeconds: 2, failures: 3}),
		SecurityContext: containerSecurity(),
		// A node logs its fatal error last, so this puts the error in the pod's status.
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		VolumeMounts: []corev1.VolumeMount{
			{Name: claimTemplateName, MountPath: dataDir},
			{Name: "config", MountPath: configDir, ReadOnly: true},
		},
	}
}

// nodeArguments returns the node's arguments. The encryption key file is named here, not in the shared
// ConfigMap, so that only pods that mount the file look for it.
func nodeArguments(in Input) []string {
	args := []string{"--config", configDir + "/" + configKey}
	if in.Cluster.Spec.Encryption != nil && !in.WithholdKeys {
		args = append(args, encryptionArgument)
	}
	return args
}

const encryptionArgument = "--encryption-key-file=" + configDir + "/" + encryptionKeysPath

// HasEncryptionKeys reports whether a StatefulSet's pods get the keys of spec.encryption.
func HasEncryptionKeys(set *appsv1.StatefulSet) bool {
	return slices.ContainsFunc(set.Spec.Template.Spec.Containers, func(c corev1.Container) bool {
		return slices.Contains(c.Args, encryptionArgument)
	})
}

// restartOnResize is needed because a node reads its memory limit only at startup.
var restartOnResize = corev1.ContainerResizePolicy{
	ResourceName:  corev1.ResourceMemory,
	RestartPolicy: corev1.RestartContainer,
}

func resizePolicy(in Input) []corev1.ContainerResizePolicy {
	if !in.RestartOnResize {
		return nil
	}
	return []corev1.ContainerResizePolicy{restartOnResize}
}

// RestartsOnResize reports whether a StatefulSet was built with Input.RestartOnResize.
func RestartsOnResize(set *appsv1.StatefulSet) bool {
	return slices.ContainsFunc(set.Spec.Template.Spec.Containers, func(c corev1.Container) bool {
		return c.Name == ContainerName && slices.Contains(c.ResizePolicy, restartOnResize)
	})
}

func containerSecurity() *corev1.SecurityContext {
	return &corev1.SecurityContext{
		AllowPrivilegeEscalation: ptr.To(false),
		ReadOnlyRootFilesystem:   ptr.To(true),
		Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
}

// roundQuantities rounds quantities up to thousandths, as the API server does. Otherwise the stored object would
// never match the wanted one.
func roundQuantities(quantities corev1.ResourceList) corev1.ResourceList {
	if quantities == nil {
		return nil
	}
	rounded := make(corev1.ResourceList, len(quantities))
	for name, amount := range quantities {
		amount = amount.DeepCopy()
		amount.RoundUp(resource.Milli)
		rounded[name] = amount
	}
	return rounded
}

func containerPorts(in Input) (ports []corev1.ContainerPort) {
	add := func(name string, port int32) {
		ports = append(ports, corev1.ContainerPort{Name: name, ContainerPort: port, Protocol: corev1.ProtocolTCP})
	}
	if in.Plaintext() {
		add("http", PortClient)
	}
	if in.Secured {
		add("https", PortClientTLS)
	}
	add("peer", PortPeer)
	add("ops", PortOps)
	return ports
}

// cliEnv returns the variables that let the conclave CLI in the container reach the local node over TLS. Without
// TLS, the CLI's default addresses work. The node reads none of them.
func cliEnv(in Input) []corev1.EnvVar {
	if !in.Secured {
		return nil
	}
	return []corev1.EnvVar{
		{Name: "CONCLAVE_CA", Value: configDir + "/" + certificatesPath + "/" + pki.FileCABundle},
		{Name: "CONCLAVE_ENDPOINT", Value: fmt.Sprintf("https://localhost:%d", PortClientTLS)},
		{Name: "CONCLAVE_OPS", Value: fmt.Sprintf("https://localhost:%d", PortOps)},
		{Name: "CONCLAVE_ADMIN_TOKEN_FILE", Value: configDir + "/" + adminTokenPath},
	}
}

// probeTiming says how often a probe runs, how long it may take, and how many failures in a row count.
type probeTiming struct{ periodSeconds, timeoutSeconds, failures int32 }

// probe returns a probe of the operations port. With TLS it uses HTTPS, for which the kubelet verifies no
// certificate.
func probe(in Input, path string, timing probeTiming) *corev1.Probe {
	return &corev1.Probe{
		ProbeHandler: corev1.ProbeHandler{
			HTTPGet: &corev1.HTTPGetAction{
				Path:   path,
				Port:   intstr.FromString("ops"),
				Scheme: corev1.URIScheme(strings.ToUpper(scheme(in.Secured))),
			},
		},
		PeriodSeconds:    timing.periodSeconds,
		TimeoutSeconds:   timing.timeoutSeconds,
		SuccessThreshold: 1,
		FailureThreshold: timing.failures,
	}
}

// configVolume puts the configuration file, the tokens and all members'
// certificates into one directory. A volume inside another read-only one couldn't be mounted.
func configVolume(in Input) corev1.Volume {
	name := in.Cluster.Name
	sources := []corev1.VolumeProjection{
		configMapFile(ConfigMapName(name), configKey, configKey),
		secretFile(AdminSecretName(name), TokenKey, adminTokenPath),
		secretFile(OperatorSecretName(name), TokenKey, operatorTokenPath),
	}
	if in.Secured {
		sources = append(sources, certificatesProjection(in))
	}
	optional := func(file corev1.VolumeProjection) { // A member can start without it.
		file.Secret.Optional = ptr.To(true)
		sources = append(sources, file)
	}
	if hasServerCertificate(in) {
		optional(serverCertificateProjection(in))
	}
	if in.Identity {
		optional(secretFile(IdentitySecretName(name), IdentityFileKey, IdentityFileKey))
	}
	if in.Cluster.Spec.Backup != nil {
		optional(secretFile(Backup.SecretName(name), TokenKey, Backup.tokenPath()))
	}
	if in.Restore != "" { // Removing it after the restore would restart the only member.
		optional(secretFile(Restore.SecretName(name), TokenKey, Restore.tokenPath()))
	}
	if encryption := in.Cluster.Spec.Encryption; encryption != nil && !in.WithholdKeys {
		// The node does need the keys, and itself refuses to start without them. But the kubelet stops updating
		// the whole volume while a required Secret is missing. A running node would then get no new
		// certificates, and wouldn't notice the loss.
		optional(secretFile(encryption.SecretName, EncryptionKeysKey, encryptionKeysPath))
	}
	return filesVolume(sources)
}

// MentionsConfigFile reports whether a node's error names a file of configVolume.
func MentionsConfigFile(message string) bool { return strings.Contains(message, configDir+"/") }

// ReportsUnwritableVolume reports whether a node's error says that it lacks a permission in its data directory.
func ReportsUnwritableVolume(message string) bool {
	return strings.Contains(message, dataDir) && strings.Contains(message, "permission denied")
}

func secretFile(name, key, path string) corev1.VolumeProjection {
	return corev1.VolumeProjection{Secret: &corev1.SecretProjection{
		LocalObjectReference: corev1.LocalObjectReference{Name: name}, Items: []corev1.KeyToPath{{Key: key, Path: path}},
	}}
}

func configMapFile(name, key, path string) corev1.VolumeProjection {
	return corev1.VolumeProjection{ConfigMap: &corev1.ConfigMapProjection{
		LocalObjectReference: corev1.LocalObjectReference{Name: name}, Items: []corev1.KeyToPath{{Key: key, Path: path}},
	}}
}

func filesVolume(sources []corev1.VolumeProjection) corev1.Volume {
	return corev1.Volume{
		Name: "config",
		VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{
			DefaultMode: ptr.To[int32](0o440), Sources: sources,
		}},
	}
}

func pullSecrets(in Input) []corev1.LocalObjectReference {
	var secrets []corev1.LocalObjectReference
	for _, secret := range in.Cluster.Spec.Image.PullSecrets {
		secrets = append(secrets, corev1.LocalObjectReference{Name: secret.Name})
	}
	return secrets
}
