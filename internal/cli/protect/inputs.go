package protect

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"golang.org/x/crypto/argon2"
)

// A chart's checksum may cover more than the protected ConfigMaps, whatever its name. This file finds a
// workload's other inputs, whose changes reach its pods only through a restart, and hashes them.
//
// The hash covers what the workload may use, and errs toward a restart: a needless restart costs a rolling update,
// but a lost one leaves an old password in use. It includes a protected ConfigMap that the workload can read only
// through the API, as Dex does in Argo CD's chart. A ConfigMap that nothing names counts only for the workloads
// that may read it, if there are any. Otherwise each Grafana dashboard would restart the database next to it. It
// doesn't hash the whole chart, or one subchart's random certificate would restart every workload at each upgrade.

// inputsAnnotation is the pod annotation with the checksum of a workload's inputs. A new name, or a change of the data
// that checksumOf hashes, restarts the users' pods at their next upgrade.
const inputsAnnotation = "conclave.dev/checksum"

// secretFlag matches a flag such as --tls-secret=NAMESPACE/NAME.
var secretFlag = regexp.MustCompile(`(?i)(?:^|\s)-[-\w.]*secret` + flagValuePattern)

// input is a Secret or ConfigMap of the manifests.
type input struct {
	*manifest
	// isShared is set if the manifests needn't show who uses the input: it has no known user, or --skip names it.
	isShared bool
	// digest is the hash of the input's name and content.
	digest string
}

func (m *manifest) asReference() Object { return Object{Kind: m.inputKind(), Name: m.Metadata.Name} }

// mayBeInNamespace is like inNamespace, but accepts every namespace if the protected objects name none. Helm
// then puts them into the release's namespace, which other objects of the chart may spell out.
func (p *planner) mayBeInNamespace(m metadata) bool { return p.Namespace == "" || p.inNamespace(m) }

// isKeptInUpgrades reports whether an object is a Helm hook that no upgrade applies. Charts generate a password
// only once in that way, although each render has another. Argo CD applies install hooks in every sync.
func (p *planner) isKeptInUpgrades(m metadata) bool {
	events := m.Annotations["helm.sh/hook"]
	isAppliedAgain := strings.Contains(events, "upgrade") || (p.Settings.ForArgoCD && strings.Contains(events, "install"))
	return events != "" && !isAppliedAgain
}

// indexInputs fills p.inputs. It needs p.rulesByAccount.
func (p *planner) indexInputs() {
	isReferenced := map[Object]bool{}
	for _, m := range p.manifests.objects {
		// Helm 3 hides hooks from a post-renderer, so their references mustn't change a checksum.
		// A Job's input may be the reason for a workload's checksum, as with a database migration.
		if !p.mayBeInNamespace(m.Metadata) || m.Metadata.isHook() || m.Kind == "Job" {
			continue
		}
		for _, target := range m.refersTo {
			isReferenced[target] = true
		}
	}
	for _, m := range p.manifests.objects {
		if m.inputKind() == "" || !p.mayBeInNamespace(m.Metadata) || p.isKeptInUpgrades(m.Metadata) {
			continue
		}
		isOrphan := !isReferenced[m.asReference()] && !m.Metadata.isHook() && !p.hasAPIReader(m)
		isSkipped := m.Kind == kindConfigMap && slices.Contains(p.Settings.Skip, m.Metadata.Name)
		p.inputs = append(p.inputs, input{manifest: m, isShared: isOrphan || isSkipped, digest: m.digest()})
	}
}

// hasAPIReader reports whether a ConfigMap is probably meant for a workload that may read it through the API, as a
// dashboard is for Grafana. A Secret never counts, because a wrong guess would leave an old password in use.
func (p *planner) hasAPIReader(m *manifest) bool {
	return m.Kind == kindConfigMap && slices.ContainsFunc(p.manifests.workloads, func(w *workload) bool {
		return w.whyCannotTest(p.Settings) == "" && p.inNamespace(w.Metadata) && p.mayRead(w, m.asReference())
	})
}

// inputsOf returns the inputs that a workload may use, except the ConfigMaps whose exports restart it.
func (p *planner) inputsOf(w *workload) (used []input) {
	isNamed := map[Object]bool{}
	for _, target := range findReferences(nodeAt(w.node, "/spec/template")) {
		isNamed[target] = true
	}
	for _, name := range w.namesInArguments(configMapFlag) {
		isNamed[Object{Kind: kindConfigMap, Name: name}] = true
	}
	for _, name := range w.namesInArguments(secretFlag) {
		isNamed[Object{Kind: kindSecret, Name: name}] = true
	}
	exported, _ := p.partitionConfigMaps(w)
	for _, in := range p.inputs {
		if in.Kind == kindConfigMap && slices.Contains(exported, in.Metadata.Name) {
			continue
		}
		isReadable := !in.Metadata.isHook() && p.mayRead(w, in.asReference())
		if in.isShared || isNamed[in.asReference()] || isReadable {
			used = append(used, in)
		}
	}
	return used
}

// inputNames returns each input as KIND/NAME, sorted.
func inputNames(inputs []input) (names []string) {
	for _, in := range inputs {
		names = append(names, in.String())
	}
	return sortedSet(names)
}

// These parameters of Argon2id make one hash take tens of milliseconds, and a chart needs one for each workload.
const (
	argonPasses    = 2
	argonMemoryKiB = 19 << 10
	argonThreads   = 1
)

// checksumOf hashes a workload's inputs, in any order.
//
// Any user who may read the workload sees the result, and can test guesses of a password against it. So a Secret gets a
// password hash, which makes each guess expensive. An HMAC would prevent all guesses, but a post-renderer has no
// key, and keeps no state between deploys. The salt omits the namespace and the flags, because a change of those must
// not restart the pods. Any other published value that depends on a Secret must derive from this result.
func checksumOf(w *workload, inputs []input) string {
	var digests []string
	for _, in := range inputs {
		digests = append(digests, in.digest)
	}
	content := []byte(strings.Join(sortedSet(digests), ""))
	if !slices.ContainsFunc(inputs, func(in input) bool { return in.inputKind() == kindSecret }) {
		return fmt.Sprintf("%x", sha256.Sum256(content))
	}
	salt := []byte(inputsAnnotation + " of " + w.String())
	return fmt.Sprintf("%x", argon2.IDKey(content, salt, argonPasses, argonMemoryKiB, argonThreads, sha256.Size))
}

// digest hashes an object's kind, name and content. It omits the other metadata, such as the label with the
// chart's version.
func (m *manifest) digest() string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q", m)
	for _, key := range []string{"data", "binaryData", "stringData", "spec"} {
		hashNode(sum, field(m.node, key))
	}
	return string(sum.Sum(nil))
}

// hashNode hashes a node's values, but not their style or the order of a mapping's keys.
func hashNode(sum hash.Hash, node *yaml.Node) {
	fmt.Fprintf(sum, "%d %q", len(node.Content), node.Value)
	if node.Kind != yaml.MappingNode {
		for _, item := range node.Content {
			hashNode(sum, item)
		}
		return
	}
	byKey := func(a, b []*yaml.Node) int { return strings.Compare(a[0].Value, b[0].Value) }
	for _, pair := range slices.SortedFunc(slices.Chunk(node.Content, 2), byKey) {
		hashNode(sum, pair[0])
		hashNode(sum, pair[1])
	}
}
