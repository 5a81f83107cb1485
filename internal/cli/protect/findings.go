package protect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Protection says how far an object is protected. A protected workload gets changes of its ConfigMaps through a
// rollout, which withdraws a change that breaks its pods.
type Protection string

// The values of Protection. In a trial, an extra canary pod runs a change before the workload's own pods get it.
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
	// Checksums are the pod annotations that protect removes.
	Checksums []string `json:"removedChecksums,omitempty"`
	// KeptChecksums are the pod annotations that look like checksums, and stay.
	KeptChecksums []string `json:"keptChecksums,omitempty"`
	// Originals are the protected ConfigMaps that the object reads in place of their copies.
	Originals []string `json:"readsOriginals,omitempty"`
	// Notes qualify a workload's protection.
	Notes []string `json:"notes,omitempty"`
}

func (f Finding) String() string {
	line := f.Object + ": " + string(f.Protection)
	if f.Reason != "" {
		line += ", because " + f.Reason
	}
	if len(f.Checksums) > 0 {
		line += "; protect removes " + strings.Join(f.Checksums, ", ")
	}
	if len(f.Originals) > 0 {
		line += "\n  it reads the original of " + strings.Join(f.Originals, ", ") + ", and so gets changes untested"
	}
	for _, note := range f.Notes {
		line += "\n  " + note
	}
	return line
}

// Total returns the report's last line.
func (p *Plan) Total() string {
	var unprotected, readers int
	for _, f := range p.Findings {
		if strings.HasPrefix(f.Object, kindConfigMap+"/") {
			unprotected++
		}
		if len(f.Originals) > 0 {
			readers++
		}
	}
	return fmt.Sprintf("Protected: %d of %d ConfigMaps, %d of %d workloads. Objects that still read an original: %d.",
		len(p.Exports), len(p.Exports)+unprotected, len(p.Patches), len(p.manifests.workloads), readers)
}

func (p *planner) recordUnprotected(m *manifest, reason string) {
	finding := Finding{Object: m.String(), Protection: Unprotected, Reason: reason}
	finding.Originals = p.originalsReadBy(m, nil)
	p.Findings = append(p.Findings, finding)
}

// originalsReadBy returns the protected ConfigMaps that an object still refers to after some renames.
func (p *planner) originalsReadBy(m *manifest, renames []Rename) (names []string) {
	if !p.inNamespace(m.Metadata) {
		return nil
	}
	remaining := map[string]int{}
	for _, target := range m.refersTo {
		if target.Kind == kindConfigMap {
			remaining[target.Name]++
		}
	}
	for _, rename := range renames {
		remaining[rename.From]--
	}
	for name, count := range remaining {
		if count > 0 && p.isProtected(name) {
			names = append(names, name)
		}
	}
	return sortedSet(names)
}

// recordOtherReaders reports the objects other than workloads that read a protected ConfigMap, or let a program
// read it.
func (p *planner) recordOtherReaders() {
	isWorkload := map[*manifest]bool{}
	for _, w := range p.manifests.workloads {
		isWorkload[w.manifest] = true
	}
	byName := func(a, b *manifest) int { return cmp.Compare(a.String(), b.String()) }
	for _, m := range slices.SortedStableFunc(slices.Values(p.manifests.objects), byName) {
		if !isWorkload[m] && len(p.originalsReadBy(m, nil)) > 0 {
			p.recordUnprotected(m, "it is no Deployment, StatefulSet or DaemonSet of Kubernetes")
		}
		for _, name := range m.grantedConfigMaps() {
			if p.inNamespace(m.Metadata) && p.isProtected(name) {
				p.warnf("%s lets a program read the original of %s through the API; if one does, pass that name to --skip", m, name)
			}
		}
	}
}

// maxListed is the most inputs that a note names.
const maxListed = 8

// notes explains the choice of checksums.
func (c checksumChoice) notes() (notes []string) {
	names := inputNames(c.inputs)
	inputs := strings.Join(names[:min(len(names), maxListed)], ", ")
	if len(names) > maxListed {
		inputs += fmt.Sprintf(" and %d more", len(names)-maxListed)
	}
	if c.needsReplacement() {
		notes = append(notes, "it gets a checksum of "+inputs+" instead, so a change there still restarts the pods")
		if slices.ContainsFunc(c.inputs, func(in input) bool { return in.Kind == kindSecret }) {
			notes = append(notes, "if a Secret is random in each render, or easy to guess, pass --remove-checksum "+
				strings.Join(c.guessed, ",")+", which adds no checksum")
		}
	}
	for _, name := range c.kept {
		switch {
		case slices.Contains(c.read, name):
			notes = append(notes, "it keeps "+name+", which the pods read, so they also restart before each trial")
		case slices.Contains(c.doubtful, name):
			notes = append(notes, "it keeps "+name+", which may also cover "+inputs+
				", so the pods also restart before each trial; if it doesn't, pass it to --remove-checksum")
		default:
			notes = append(notes, "it keeps "+name+", which restarts the pods when it changes; see --remove-checksum")
		}
	}
	return notes
}

// workloadNotes says how a protected workload's behavior may surprise the user.
func workloadNotes(w *workload, checksums checksumChoice) (notes []string) {
	for _, checksum := range w.otherChecksums() {
		notes = append(notes, "it keeps the "+checksum+", which restarts the pods when it changes")
	}
	if w.whyUpdateIsManual() != "" {
		return append(notes, "it gives no verdict, so a change that no other workload tries waits for "+
			"conclave rollout promote; if it stays that way, pass its ConfigMaps to --skip")
	}
	if len(checksums.removed)+len(checksums.doubtful)+len(checksums.read) == 0 && w.reloaderAnnotation() == "" {
		notes = append(notes, "each change will now restart its pods, even if the program reloads its files")
	}
	if w.isScaledToZero() {
		notes = append(notes, "it has no replicas, so it tries no change until it is scaled up")
	}
	if !w.hasReadinessProbe() {
		notes = append(notes, "it has no readiness probe, so only a crash rejects a change")
	}
	return notes
}

// skippedTrialNotes names the checksums in a pod spec. With a copy for each template, they skip trials.
func skippedTrialNotes(w *workload) (notes []string) {
	for _, name := range w.checksumVariables() {
		notes = append(notes, "a change that alters the variable "+name+" gets no trial; to try it, pass "+
			"--copy-per-template=false")
	}
	return notes
}

func (p *planner) warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// platformConfigMaps are written into every namespace by Kubernetes, OpenShift or Istio.
var platformConfigMaps = []string{"kube-root-ca.crt", "openshift-service-ca.crt", "istio-ca-root-cert"}

// warnOfGaps warns of the changes that bypass a protected workload's rollout.
func (p *planner) warnOfGaps(w *workload, checksums checksumChoice) {
	_, skipped := p.partitionConfigMaps(w)
	skipped = slices.DeleteFunc(skipped, func(name string) bool {
		return slices.Contains(platformConfigMaps, name) || slices.Contains(p.Settings.Skip, name)
	})
	if len(skipped) > 0 {
		p.warnf("%s also uses unprotected ConfigMaps, whose changes get no trial: %s", w, strings.Join(skipped, ", "))
	}
	// A chart can hash an object outside its manifests, which it reads with Helm's function lookup.
	var outside []string
	for kind, names := range map[string][]string{kindConfigMap: skipped, kindSecret: w.references().secrets} {
		for _, name := range names {
			isInput := func(in input) bool { return in.asReference() == Object{Kind: kind, Name: name} }
			if !slices.ContainsFunc(checksums.inputs, isInput) {
				outside = append(outside, kind+"/"+name)
			}
		}
	}
	if len(checksums.guessed) > 0 && len(outside) > 0 {
		p.warnf("%s uses %s from outside the manifests; if a removed checksum covers that, pass its name to --keep-checksum",
			w, strings.Join(sortedSet(outside), ", "))
	}
	if name := w.reloaderAnnotation(); name != "" {
		p.warnf("%s has the annotation %s, so Reloader restarts it too; remove that, or use secret.reloader.stakater.com/auto", w, name)
	}
}

// warnOfUnknownChecksums warns of the names in a flag that no protected workload has as a pod annotation.
func (p *planner) warnOfUnknownChecksums(flag string, names []string) {
	var known []string
	for _, f := range p.Findings {
		known = append(known, f.Checksums...)
		known = append(known, f.KeptChecksums...)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			p.warnf("no protected workload has the pod annotation %q; correct %s", name, flag)
		}
	}
}

func (p *planner) nothingToProtect() error {
	lines := []string{"nothing to protect: the manifests have no ConfigMap in use by a Deployment, StatefulSet or DaemonSet that can test a change"}
	for _, finding := range p.Findings {
		lines = append(lines, finding.String())
	}
	return errors.New(strings.Join(lines, "\n  "))
}
