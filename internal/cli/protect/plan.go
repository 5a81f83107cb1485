package protect

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// These are the limits of the resources in api/v1, which the command line doesn't link.
const (
	maxConfigMaps = 32
	maxKeys       = 500
	maxBytes      = 1 << 20
	maxRestarts   = 16
	maxNameLength = 63
)

var (
	label       = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	clusterName = regexp.MustCompile(`^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$`)
	// kustomizeHash is ten hexadecimal digits, with letters in place of 0, 1, 3, a and e.
	kustomizeHash = regexp.MustCompile(`-[24-9bcdfghkmt]{10}$`)
)

// Settings are the user's choices. The folder records them for Check.
type Settings struct {
	// Name names the ConfigSet, the ConfigChannel and their prefix.
	Name string
	// RaftCluster is [NAMESPACE/]NAME.
	RaftCluster string
	// Namespace selects a Kubernetes namespace, and is that of the objects that name none. It may be empty.
	Namespace string
	// Skip names ConfigMaps to leave as they are.
	Skip []string
}

// Validate names the first flag whose value no resource would accept.
func (s Settings) Validate() error {
	cluster := s.Cluster()
	switch {
	case !label.MatchString(s.Name):
		return fmt.Errorf("--name is %q; pass up to 63 lower-case letters, digits and dashes, such as the Helm release's name", s.Name)
	case !clusterName.MatchString(cluster.Name), strings.Contains(s.RaftCluster, "/") && !label.MatchString(cluster.Namespace):
		return fmt.Errorf("--raftcluster is %q; pass NAME or NAMESPACE/NAME, as kubectl get raftclusters -A shows them", s.RaftCluster)
	case s.Namespace != "" && !label.MatchString(s.Namespace):
		return fmt.Errorf("-n is %q; pass the name of a Kubernetes namespace", s.Namespace)
	}
	return nil
}

// Cluster returns the RaftCluster's name, and its namespace if one was given.
func (s Settings) Cluster() Object {
	namespace, name, found := strings.Cut(s.RaftCluster, "/")
	if !found {
		return Object{Name: s.RaftCluster}
	}
	return Object{Name: name, Namespace: namespace}
}

// Plan says what to generate, and what to tell the user.
type Plan struct {
	Settings Settings
	// Namespace is empty if neither the settings nor the manifests name one.
	Namespace string
	Exports   []Export
	Patches   []Patch
	// Findings has an entry for each workload, and for each ConfigMap that stays as it is.
	Findings []Finding
	Warnings []string
}

// Object names a Kubernetes object.
type Object struct{ Kind, Name, Namespace string }

// Export is the protected copy of a ConfigMap.
type Export struct {
	Name, ConfigMap string
	Restart         []Object
}

// Patch is a workload's JSON patch.
type Patch struct {
	Target  Object
	Renames []Rename
	// Removals are JSON pointers.
	Removals []string
}

// Rename replaces the name at a JSON pointer.
type Rename struct{ Pointer, From, To string }

// Protection says how far an object is protected.
type Protection string

// The values of Protection.
const (
	WithTrial    Protection = "protected with a trial"
	WithoutTrial Protection = "protected without a trial"
	Unprotected  Protection = "not protected"
)

// Finding is the result for one object.
type Finding struct {
	// Object is KIND/NAME.
	Object     string     `json:"object"`
	Protection Protection `json:"protection"`
	// Reason is empty for WithTrial.
	Reason string `json:"reason,omitempty"`
	// Checksums are the pod annotations that the patch removes.
	Checksums []string `json:"removedChecksums,omitempty"`
}

func (f Finding) String() string {
	line := f.Object + ": " + string(f.Protection)
	if f.Reason != "" {
		line += ", because " + f.Reason
	}
	if len(f.Checksums) > 0 {
		line += "; the patch removes " + strings.Join(f.Checksums, ", ")
	}
	return line
}

// planner holds a plan, and the indexes that it is made from.
type planner struct {
	Plan
	configMaps map[string]*configMap
	// users are the workloads that refer to a ConfigMap and can judge a change.
	users map[string][]Object
	// namedBy is a workload that has a ConfigMap's name in an argument.
	namedBy map[string]*workload
	// accessModes are those of each claim.
	accessModes map[string][]string
}

// NewPlan chooses what to protect. It fails if that is nothing. The order of the manifests doesn't matter.
func NewPlan(m *Manifests, s Settings) (_ *Plan, err error) {
	p := &planner{Plan: Plan{Settings: s, Namespace: s.Namespace}, configMaps: map[string]*configMap{}, users: map[string][]Object{}, namedBy: map[string]*workload{}}
	if p.Namespace == "" {
		if p.Namespace, err = m.namespace(); err != nil {
			return nil, err
		}
	}
	p.indexClaims(m.claims)
	workloads := slices.SortedStableFunc(slices.Values(m.workloads), func(a, b *workload) int { return cmp.Compare(a.String(), b.String()) })
	if err := cmp.Or(p.indexConfigMaps(m.configMaps), p.indexWorkloads(workloads)); err != nil {
		return nil, err
	}
	for _, w := range workloads {
		p.planWorkload(w)
	}
	for _, name := range slices.Sorted(maps.Keys(p.configMaps)) {
		if err := p.planConfigMap(name); err != nil {
			return nil, err
		}
	}
	if len(p.Exports) == 0 {
		return nil, p.nothingToProtect()
	}
	return &p.Plan, p.checkLimits()
}

func (p *planner) inNamespace(m metadata) bool {
	return m.Namespace == "" || m.Namespace == p.Namespace
}

func (p *planner) indexClaims(all []*claim) {
	p.accessModes = map[string][]string{}
	for _, c := range all {
		if p.inNamespace(c.Metadata) {
			p.accessModes[c.Metadata.Name] = c.Spec.AccessModes
		}
	}
}

func (p *planner) indexConfigMaps(all []*configMap) error {
	for _, c := range all {
		if !p.inNamespace(c.Metadata) {
			continue
		}
		known := p.configMaps[c.Metadata.Name]
		if known == nil || known.Metadata.isHook() { // A hook may be an early copy of a lasting ConfigMap.
			p.configMaps[c.Metadata.Name] = c
		} else if !c.Metadata.isHook() {
			return fmt.Errorf("the manifests have ConfigMap/%s twice; remove one", c.Metadata.Name)
		}
	}
	for _, name := range p.Settings.Skip {
		if p.configMaps[name] == nil {
			return fmt.Errorf("the manifests have no ConfigMap %q; remove it from --skip", name)
		}
	}
	return nil
}

func (p *planner) indexWorkloads(all []*workload) error {
	seen := map[string]bool{}
	for _, w := range all {
		if !p.inNamespace(w.Metadata) {
			continue
		}
		for _, name := range w.namesInArguments() {
			p.namedBy[name] = w
		}
		if w.whyNoVerdict() != "" {
			continue
		}
		if seen[w.String()] {
			return fmt.Errorf("the manifests have %s twice; remove one", w)
		}
		seen[w.String()] = true
		for _, name := range w.configMapNames() {
			p.users[name] = append(p.users[name], Object{Kind: w.Kind, Name: w.Metadata.Name})
		}
	}
	return nil
}

// whySkipped says why a ConfigMap gets no export, or returns "".
func (p *planner) whySkipped(name string) string {
	switch c := p.configMaps[name]; {
	case c == nil:
		return "it isn't among the manifests"
	case slices.Contains(p.Settings.Skip, name):
		return "--skip names it"
	case c.Metadata.isHook():
		return "it is a hook"
	case c.keys() == 0:
		return "it is empty"
	case p.namedBy[name] != nil:
		return fmt.Sprintf("an argument of %s names it, so that program reads it through the API", p.namedBy[name])
	case len(p.users[name]) == 0:
		return "no protected workload uses it"
	case len(p.users[name]) > maxRestarts:
		return fmt.Sprintf("%d workloads use it, and an export restarts at most %d", len(p.users[name]), maxRestarts)
	case p.configMaps[exportName(name)] != nil:
		return "another ConfigMap has the name of its copy, " + exportName(name)
	}
	return ""
}

// exportName returns NAME-live. A name that would be too long ends in a hash.
func exportName(configMap string) string {
	suffix := "-live"
	if len(configMap+suffix) <= maxNameLength {
		return configMap + suffix
	}
	suffix = fmt.Sprintf("-%.3x%s", sha256.Sum256([]byte(configMap)), suffix)
	return strings.TrimRight(configMap[:maxNameLength-len(suffix)], ".-") + suffix
}

func (p *planner) planConfigMap(name string) error {
	export := exportName(name)
	if len(p.users[export]) > 0 && p.configMaps[export] == nil {
		return fmt.Errorf("the pods already refer to %s; pipe in the manifests as they are before the patch", export)
	}
	if reason := p.whySkipped(name); reason != "" {
		p.leave("ConfigMap/"+name, reason)
		return nil
	}
	if kustomizeHash.MatchString(name) {
		return fmt.Errorf("the name of ConfigMap %s ends in kustomize's hash, so each change would break the patch; "+
			"set generatorOptions.disableNameSuffixHash, or follow docs/use/git.md#fill-a-configset-from-files", name)
	}
	p.Exports = append(p.Exports, Export{Name: export, ConfigMap: name, Restart: p.users[name]})
	return nil
}

func (p *planner) leave(object, reason string) {
	p.Findings = append(p.Findings, Finding{Object: object, Protection: Unprotected, Reason: reason})
}

// whyUnprotected says why a workload gets no patch, or returns "".
func (p *planner) whyUnprotected(w *workload) string {
	switch used := w.configMapNames(); {
	case !p.inNamespace(w.Metadata):
		return "it is in namespace " + w.Metadata.Namespace
	case w.whyNoVerdict() != "":
		return w.whyNoVerdict()
	case len(used) == 0:
		return "its pods refer to no ConfigMap"
	case len(p.skippedConfigMaps(w)) == len(used):
		return fmt.Sprintf("it uses no protected ConfigMap (%s: %s)", used[0], p.whySkipped(used[0]))
	}
	return ""
}

func (p *planner) skippedConfigMaps(w *workload) []string {
	return slices.DeleteFunc(w.configMapNames(), func(name string) bool { return p.whySkipped(name) == "" })
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1")

func (p *planner) planWorkload(w *workload) {
	if reason := p.whyUnprotected(w); reason != "" {
		p.leave(w.String(), reason)
		return
	}
	finding := Finding{Object: w.String(), Protection: WithTrial, Checksums: w.checksums()}
	finding.Reason = cmp.Or(w.whyNoTrial(), w.whyNoSharing(p.accessModes))
	if finding.Reason != "" {
		finding.Protection = WithoutTrial
	}
	p.Findings = append(p.Findings, finding)

	patch := Patch{Target: Object{w.Kind, w.Metadata.Name, w.Metadata.Namespace}}
	for _, r := range w.references().configMaps {
		if p.whySkipped(r.name) == "" {
			patch.Renames = append(patch.Renames, Rename{r.pointer, r.name, exportName(r.name)})
		}
	}
	for _, name := range finding.Checksums {
		patch.Removals = append(patch.Removals, "/spec/template/metadata/annotations/"+pointerEscapes.Replace(name))
	}
	p.Patches = append(p.Patches, patch)
	p.warnOf(w)
}

// warnOf names what the patch leaves open for a protected workload.
func (p *planner) warnOf(w *workload) {
	warn := func(format string, args ...any) { p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...)) }
	if skipped := p.skippedConfigMaps(w); len(skipped) > 0 {
		warn("%s also uses unprotected ConfigMaps, whose changes get no trial and no restart: %s", w, strings.Join(skipped, ", "))
	}
	if len(w.checksums()) > 0 && w.references().hasSecret {
		warn("%s uses a Secret; if a removed checksum covered it, restart the pods yourself when it changes", w)
	}
	if name := w.reloaderAnnotation(); name != "" {
		warn("%s has the annotation %s, so Reloader restarts it too; remove that, or use secret.reloader.stakater.com/auto", w, name)
	}
}

func (p *planner) nothingToProtect() error {
	lines := []string{"nothing to protect: the manifests have no ConfigMap in use by a Deployment, StatefulSet or DaemonSet that can judge a change"}
	for _, finding := range p.Findings {
		lines = append(lines, finding.String())
	}
	return errors.New(strings.Join(lines, "\n  "))
}

func (p *planner) checkLimits() error {
	keys, size := 0, 0
	largest := p.configMaps[p.Exports[0].ConfigMap]
	for _, export := range p.Exports {
		c := p.configMaps[export.ConfigMap]
		keys += c.keys()
		size += c.size()
		if c.size() > largest.size() {
			largest = c
		}
	}
	if len(p.Exports) <= maxConfigMaps && keys <= maxKeys && size <= maxBytes {
		return nil
	}
	return fmt.Errorf("a ConfigSet holds %d ConfigMaps, %d keys and %d bytes, and these are %d, %d and %d; leave some out, such as the largest with --skip %s",
		maxConfigMaps, maxKeys, maxBytes, len(p.Exports), keys, size, largest.Metadata.Name)
}
