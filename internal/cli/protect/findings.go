package protect

import (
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
	// Checksums are the pod annotations that the patch removes.
	Checksums []string `json:"removedChecksums,omitempty"`
	// KeptChecksums are the pod annotations that look like checksums, and stay.
	KeptChecksums []string `json:"keptChecksums,omitempty"`
	// Notes qualify a workload's protection.
	Notes []string `json:"notes,omitempty"`
}

func (f Finding) String() string {
	line := f.Object + ": " + string(f.Protection)
	if f.Reason != "" {
		line += ", because " + f.Reason
	}
	if len(f.Checksums) > 0 {
		line += "; the patch removes " + strings.Join(f.Checksums, ", ")
	}
	for _, note := range f.Notes {
		line += "\n  " + note
	}
	return line
}

func (p *planner) recordUnprotected(object, reason string) {
	p.Findings = append(p.Findings, Finding{Object: object, Protection: Unprotected, Reason: reason})
}

// workloadNotes says how a protected workload's behavior may surprise the user.
func workloadNotes(w *workload, f Finding) (notes []string) {
	for _, name := range f.KeptChecksums {
		notes = append(notes, "it keeps "+name+", which restarts the pods when it changes; see --remove-checksum")
	}
	for _, checksum := range w.otherChecksums() {
		notes = append(notes, "it keeps the "+checksum+", which restarts the pods when it changes")
	}
	if w.whyUpdateIsManual() != "" {
		return append(notes, "it gives no verdict, so a change that no other workload tries waits for "+
			"conclave rollout promote; if it stays that way, pass its ConfigMaps to --skip")
	}
	if len(f.Checksums) == 0 && w.reloaderAnnotation() == "" {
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

func (p *planner) warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// warnOfGaps warns of the changes that bypass a protected workload's rollout.
func (p *planner) warnOfGaps(w *workload, f Finding) {
	if _, skipped := p.partitionConfigMaps(w); len(skipped) > 0 {
		p.warnf("%s also uses unprotected ConfigMaps, whose changes get no trial and no restart: %s",
			w, strings.Join(skipped, ", "))
	}
	if len(f.Checksums) > 0 && len(w.references().secrets) > 0 {
		p.warnf("%s uses a Secret; if a removed checksum covers it, pass that name to --keep-checksum", w)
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
