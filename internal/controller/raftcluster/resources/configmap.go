package resources

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// configKey is the key of the nodes' configuration file in the ConfigMap, and
// its file name in the pod.
const configKey = "node.yaml"

// Paths inside a pod.
const (
	dataDir            = "/var/lib/conclave"
	configDir          = "/etc/conclave"
	adminTokenPath     = "admin/token"
	operatorTokenPath  = "operator/token"
	certificatesPath   = "tls"
	serverTLSPath      = "server-tls"
	encryptionKeysPath = "encryption/keys"
)

// EncryptionKeysKey is the entry of the user's Secret that holds the encryption keys.
const EncryptionKeysKey = "keys"

// nodeConfig is the nodes' configuration file. All nodes share it, and each takes its name from its pod's host
// name. The keys are the node's flags. A key that the latest release doesn't know must also be listed in
// optional-settings, or nodes of that release won't start.
type nodeConfig struct {
	DataDir           string       `json:"data-dir"`
	ClusterID         string       `json:"cluster-id"`
	InitialState      InitialState `json:"initial-state"`
	InitialMembers    int32        `json:"initial-members"`
	DiscoveryService  string       `json:"discovery-service"`
	HTTP              string       `json:"http"`
	Peer              string       `json:"peer"`
	Ops               string       `json:"ops"`
	HTTPS             string       `json:"https,omitempty"`
	PeerTLS           string       `json:"peer-tls,omitempty"`
	ClientTLS         string       `json:"client-tls,omitempty"`
	ServerTLS         string       `json:"server-tls,omitempty"`
	OpsTLS            string       `json:"ops-tls,omitempty"`
	Hosts             []string     `json:"hosts"`
	AdminTokenFile    string       `json:"admin-token-file"`
	OperatorTokenFile string       `json:"operator-token-file"`
	ElectionMin       string       `json:"election-timeout-min"`
	ElectionMax       string       `json:"election-timeout-max"`
	Heartbeat         string       `json:"heartbeat-interval"`
	SnapshotEntries   int64        `json:"snapshot-entries"`
	DrainPeriod       string       `json:"drain-period"`
	LogFormat         string       `json:"log-format"`
	LogLevel          *v1.LogLevel `json:"log-level,omitempty"`
	RecoverFrom       string       `json:"recover-from,omitempty"`
	RecoverMember     string       `json:"recover-member,omitempty"`
	IdentityFile      string       `json:"identity-file,omitempty"`
	InitialAccessMode string       `json:"initial-access-mode,omitempty"`
	Insecure          bool         `json:"insecure,omitempty"`
	Console           *bool        `json:"console,omitempty"`
	BackupTokenFile   string       `json:"backup-token-file,omitempty"`
	RestoreTokenFile  string       `json:"restore-token-file,omitempty"`
	RestoreMember     string       `json:"restore-member,omitempty"`
	HoldReaders       string       `json:"hold-readers,omitempty"`
	OptionalSettings  []string     `json:"optional-settings,omitempty"`
}

// ConfigMap returns the ConfigMap with the nodes' configuration file, which includes the cluster ID and whether
// a node may still bootstrap the cluster.
func ConfigMap(in Input) *corev1.ConfigMap {
	meta := objectMeta(in, ConfigMapName(in.Cluster.Name))
	meta.Annotations = merged(meta.Annotations, identityAnnotations(in))
	return &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: meta,
		Data:       map[string]string{configKey: nodeConfigFile(in)},
	}
}

func nodeConfigFile(in Input) string {
	name := in.Cluster.Name
	namespace := in.Cluster.Namespace
	raft := in.Cluster.Spec.Raft
	config := nodeConfig{
		DataDir:           dataDir,
		ClusterID:         in.ClusterID,
		InitialState:      in.InitialState,
		InitialMembers:    in.Members,
		DiscoveryService:  fmt.Sprintf("%s.%s.svc", PeersServiceName(name), namespace),
		HTTP:              fmt.Sprintf(":%d", PortClient),
		Peer:              fmt.Sprintf(":%d", PortPeer),
		Ops:               fmt.Sprintf(":%d", PortOps),
		Hosts:             hosts(in),
		AdminTokenFile:    configDir + "/" + adminTokenPath,
		OperatorTokenFile: configDir + "/" + operatorTokenPath,
		ElectionMin:       millis(raft.ElectionTimeoutMinMilliseconds),
		ElectionMax:       millis(raft.ElectionTimeoutMaxMilliseconds),
		Heartbeat:         millis(raft.HeartbeatIntervalMilliseconds),
		SnapshotEntries:   raft.SnapshotThresholdEntries,
		DrainPeriod:       drainPeriod(in),
		LogFormat:         "json",
		LogLevel:          in.Cluster.Spec.LogLevel,
		RecoverFrom:       in.Recovery.From,
		RecoverMember:     in.Recovery.Survivor,
	}
	if in.Secured {
		// Each node replaces {name} with its own name.
		certificateDir := configDir + "/" + certificatesPath + "/{name}"
		config.HTTPS = fmt.Sprintf(":%d", PortClientTLS)
		config.PeerTLS = certificateDir
		config.ClientTLS = certificateDir
		config.OpsTLS = certificateDir
	}
	if !in.Plaintext() {
		config.HTTP = "off"
	}
	config.addFeatures(in)
	file, err := yaml.Marshal(config)
	if err != nil {
		panic(fmt.Sprintf("resources: a struct of strings and numbers can't be written as YAML: %v", err))
	}
	return string(file)
}

// addFeatures adds the settings of the optional features.
func (c *nodeConfig) addFeatures(in Input) {
	c.InitialAccessMode = in.InitialAccessMode
	if !in.Secured {
		c.Insecure = true
		c.OptionalSettings = append(c.OptionalSettings, "insecure")
	}
	if in.Restore == RestorePending {
		c.RestoreMember = PodName(in.Cluster.Name, 0)
		c.RestoreTokenFile = configDir + "/" + Restore.tokenPath()
	}
	if in.HoldsReaders() {
		c.HoldReaders = "1m"
		if in.HoldsForRules {
			// Clients take a denial as final, so this hold must outlast a restart of the operator.
			c.HoldReaders = "10m"
		}
	}
	if in.Identity {
		c.IdentityFile = configDir + "/" + IdentityFileKey
	}
	if in.Cluster.Spec.Backup != nil {
		c.BackupTokenFile = configDir + "/" + Backup.tokenPath()
	}
	if hasServerCertificate(in) {
		c.ServerTLS = configDir + "/" + serverTLSPath
	}
	if consoleDisabled(in) {
		c.Console = new(bool)
	}
}

const (
	// drainSeconds is how long a node keeps serving while endpoints drain.
	drainSeconds = 5
	// stopSeconds is the time for the rest of a shutdown: two seconds to transfer leadership, five for requests
	// in flight, and one to close the log.
	stopSeconds = 8
)

// drainPeriod returns how long a stopping node keeps serving: drainSeconds, or less if the pod's grace period
// wouldn't leave stopSeconds.
func drainPeriod(in Input) string {
	left := in.Cluster.Spec.Pod.TerminationGracePeriodSeconds - stopSeconds
	return millis(int32(max(0, min(drainSeconds, left))) * 1000)
}

func millis(n int32) string { return fmt.Sprintf("%dms", n) }

// hosts returns the host names that a node accepts: the client Service's, every possible pod's, and
// spec.client.hosts. A node reads them only at startup, so they don't depend on the current number of members.
func hosts(in Input) []string {
	name := in.Cluster.Name
	namespace := in.Cluster.Namespace
	all := serviceHosts(name, namespace)
	for ordinal := range int32(v1.MaxReplicas) {
		all = append(all, serviceHosts(PodName(name, ordinal)+"."+PeersServiceName(name), namespace)...)
	}
	return append(all, in.Cluster.Spec.Client.Hosts...)
}

// serviceHosts returns the short and qualified DNS forms of a name. The last form matches any cluster domain.
func serviceHosts(name, namespace string) []string {
	return []string{
		name,
		name + "." + namespace,
		name + "." + namespace + ".svc",
		name + "." + namespace + ".svc.*",
	}
}

// configHash hashes the settings that a node reads only at startup and that justify a restart. The hash is in
// the pod template, so a change of it starts a rolling update.
//
// It includes the cluster ID, to distinguish pods that started before a quorum recovery from later ones. It
// excludes the initial state and everything that depends on the number of members, so that neither bootstrapping
// nor scaling restarts a pod.
func configHash(in Input) string {
	extraHosts := slices.Sorted(slices.Values(in.Cluster.Spec.Client.Hosts))
	settings := []any{in.ClusterID, in.Cluster.Spec.Raft, extraHosts}
	if in.Secured { // Without TLS, keep the hash from before this setting existed.
		settings = append(settings, in.Plaintext())
	}
	if consoleDisabled(in) {
		settings = append(settings, "no console")
	}
	restartSettings, err := json.Marshal(settings)
	if err != nil {
		panic(fmt.Sprintf("resources: strings and numbers can't be written as JSON: %v", err))
	}
	sum := sha256.Sum256(restartSettings)
	return hex.EncodeToString(sum[:8])
}
