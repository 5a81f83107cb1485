package readertable

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// An export is a ConfigExport, which tests a new release in extra trial pods before its workloads get it.

// maxPods limits the names in Facts.Pods.
const maxPods = 20

// Facts are the attributes that a reader reports in the header Conclave-Reader-Facts, such as "kind=agent;
// stable=failed". PackedFacts explains the flags, and docs/reference/api.md has the syntax.
type Facts struct {
	Kind string `json:",omitempty"`
	// Stable is "worked" or "failed" if the reader knows how it does on the stable release.
	Stable  string `json:",omitempty"`
	Waiting string `json:",omitempty"`
	// Pods names the pods that an export's verdict covers, separated by commas.
	Pods       string `json:",omitempty"`
	Exited     bool   `json:",omitempty"`
	ExitStatus uint8  `json:",omitempty"`
	Unverified bool   `json:",omitempty"`
	NoTrial    bool   `json:",omitempty"`
	Trial      bool   `json:",omitempty"`
	// Cause classifies an export's rejection, for the decision about a retry.
	Cause string `json:",omitempty"`
	// Group is the common name of exports that share a workload, and so must get the same release.
	Group      string `json:",omitempty"`
	Update     string `json:",omitempty"`
	NoReplicas bool   `json:",omitempty"`
	Deleted    bool   `json:",omitempty"`
	// Skip says why an importer gives no verdict.
	Skip string `json:",omitempty"`
}

// Kind is the kind of software that a reader is.
type Kind uint8

const (
	// NoFacts is a reader that sends no facts, such as a script.
	NoFacts Kind = iota
	// Agent is conclave agent.
	Agent
	// Program is a program that follows its document with package client.
	Program
	// Export is a ConfigExport, which reports for all pods of its workloads.
	Export
	// Importer is a ConfigSet that copies the document into its own keys, and tries it in its own rollouts.
	Importer
)

// IsOperator reports whether the Kubernetes operator sends the reader's reports. No release can stop or restart
// the operator, so such a reader fails only by saying so.
func (k Kind) IsOperator() bool { return k == Export || k == Importer }

// Skip says why a rollout continues without an importer. Unlike a reader that leaves, the importer still needs the
// release, so it stays in the list of readers that are behind.
type Skip uint8

const (
	// NoSkip means that the importer takes part.
	NoSkip Skip = iota
	// SkipBehind means that it hasn't rolled out the stable release, or can't try a candidate now.
	SkipBehind
	// SkipOverdue means that it has the candidate, but has taken too long for its verdict.
	SkipOverdue
	// SkipFailed means that it can't store the document.
	SkipFailed
)

// Wait says why a reader is still applying. The time of a wait doesn't count towards its timeout.
type Wait uint8

const (
	// NoWait means that the reader gives no reason.
	NoWait Wait = iota
	// WaitProgress means that an update of several pods makes progress.
	WaitProgress
	// WaitCapacity means that no pod can run to try the document, as for lack of a node or quota.
	WaitCapacity
	// WaitPods means that some pods are starting or blocked. It doesn't end an earlier acceptance.
	WaitPods
)

// Update says whether an export has given the candidate, the release being rolled out, to its workloads.
type Update uint8

const (
	// NoUpdate means that the workloads have the stable content.
	NoUpdate Update = iota
	// UpdateShared means that they have the candidate, or are getting it.
	UpdateShared
	// UpdateBlocked means that their update to the candidate can't continue.
	UpdateBlocked
)

// These are the header's words for each Kind, Skip, Wait, Update and cause.
var (
	kinds   = []string{NoFacts: "", Agent: "agent", Program: "program", Export: "export", Importer: "importer"}
	skips   = []string{NoSkip: "", SkipBehind: "behind", SkipOverdue: "overdue", SkipFailed: "failed"}
	waits   = []string{NoWait: "", WaitProgress: "progress", WaitCapacity: "room", WaitPods: "pods"}
	updates = []string{NoUpdate: "", UpdateShared: "shared", UpdateBlocked: "blocked"}
	causes  = []string{
		"", string(config.CauseNeverWorked), string(config.CauseInconclusive),
		string(config.CauseEvidence), string(config.CausePerson),
	}
)

// factValues lists the allowed values of each parameter, except pods and group. [1:] omits the empty word, which
// stands for an absent parameter.
var factValues = map[string][]string{
	"kind":       kinds[1:],
	"stable":     {"worked", "failed"},
	"waiting":    waits[1:],
	"exit":       {"0"},
	"acceptance": {"unverified"},
	"trial":      {"none"},
	"scope":      {"trial"},
	"cause":      causes[1:],
	"update":     updates[1:],
	"replicas":   {"0"},
	"export":     {"deleted"},
	"skip":       skips[1:],
}

// ParseFacts parses and validates a Conclave-Reader-Facts header. state is the state in the same report. An
// unknown parameter is an error unless it starts with "x-", which lets newer readers send facts that older
// members ignore.
func ParseFacts(header string, state State) (Facts, error) {
	given := map[string]string{}
	for parameter := range strings.SplitSeq(header, ";") {
		key, value, _ := strings.Cut(strings.TrimSpace(parameter), "=")
		if key == "x-status" { // This is the only known x- parameter. Keep it, whatever its value.
			given[key] = value
			continue
		}
		isEmpty := key == "" && value == ""
		if isEmpty || strings.HasPrefix(key, "x-") {
			continue
		}
		if given[key] != "" {
			return Facts{}, fmt.Errorf("%s appears twice", key)
		}
		if err := checkFact(key, value); err != nil {
			return Facts{}, err
		}
		given[key] = value
	}
	f := Facts{
		ExitStatus: exitStatus(given["x-status"]),
		Kind:       given["kind"],
		Stable:     given["stable"],
		Waiting:    given["waiting"],
		Pods:       strings.Clone(given["pods"]),
		Exited:     given["exit"] != "",
		Unverified: given["acceptance"] != "",
		NoTrial:    given["trial"] != "",
		Trial:      given["scope"] != "",
		Cause:      given["cause"],
		Group:      strings.Clone(given["group"]),
		Update:     given["update"],
		NoReplicas: given["replicas"] != "",
		Deleted:    given["export"] != "",
		Skip:       given["skip"],
	}
	return f, f.validate(state)
}

// checkFact returns an error if a parameter is unknown, or doesn't allow the value.
func checkFact(key, value string) error {
	values, known := factValues[key]
	switch {
	case key == "pods":
		if names := strings.Split(value, ","); len(names) > maxPods || slices.ContainsFunc(names, invalidName) {
			return fmt.Errorf("pods must be 1 to %d names of readers with commas between them, not %.80q", maxPods, value)
		}
	case key == "group":
		if invalidName(value) {
			return fmt.Errorf("group must be the name of a reader, not %.80q", value)
		}
	case !known:
		return fmt.Errorf("parameter %.80q is unknown; use kind, stable, exit, acceptance, trial, scope, waiting, pods, cause, group, replicas, export, update and skip", key)
	case !slices.Contains(values, value):
		return fmt.Errorf("%s %.80q is unknown; use %s", key, value, strings.Join(values, " or "))
	}
	return nil
}

// validate returns an error if a fact contradicts the reader's kind or state.
func (f *Facts) validate(state State) error {
	isExport := f.Kind == kinds[Export]
	hasExportFact := f.Cause != "" || f.Group != "" || f.NoReplicas || f.Update != ""
	switch {
	case f.Kind == "":
		return fmt.Errorf("kind is missing; use %s", strings.Join(kinds[1:], " or "))
	case f.Exited && state != Leaving:
		return fmt.Errorf("exit needs state=leaving, not %s", state)
	case f.Waiting != "" && state != Applying:
		return fmt.Errorf("waiting needs state=applying, not %s", state)
	case (f.NoTrial || f.Trial) && !isExport:
		return fmt.Errorf("trial and scope need kind=export, not %s", f.Kind)
	case hasExportFact && !isExport:
		return fmt.Errorf("cause, group, replicas and update need kind=export, not %s", f.Kind)
	case f.Cause != "" && state != Rejected:
		return fmt.Errorf("cause needs state=rejected, not %s", state)
	case f.Deleted && (!isExport || state != Leaving):
		return fmt.Errorf("export needs kind=export and state=leaving, not %s and %s", f.Kind, state)
	case f.NoReplicas && state != Leaving:
		return fmt.Errorf("replicas needs state=leaving, not %s", state)
	case f.Skip != "" && (!f.isImporter() || state != Applying):
		return fmt.Errorf("skip needs kind=importer and state=applying, not %s and %s", f.Kind, state)
	case f.Stable != "" && f.isImporter():
		return errors.New("kind=importer takes no stable, because an importer never fails on the stable release")
	}
	return nil
}

func (f *Facts) isImporter() bool { return f.Kind == kinds[Importer] }

// PackedFacts is the compact form of Facts that each row stores. It has no strings.
type PackedFacts struct {
	Kind   Kind
	Waits  Wait
	Update Update
	Skip   Skip
	// NoReplicas is set if an export leaves because its workloads are scaled to zero.
	NoReplicas bool
	// Deleted is set if an export leaves because it was deleted.
	Deleted bool
	// Exited is set if the reader leaves because its program ended by itself, with status 0.
	Exited bool
	// ExitStatus is the exit status of a program that crashed, or 0.
	ExitStatus uint8
	// Unverified is set if the reader doesn't know whether its program read the document.
	Unverified bool
	// NoTrial is set if an export's workloads allow no trial pod.
	NoTrial bool
	// Trial is set if an export's verdict covers only its trial pods.
	Trial bool
	// NeedsRescue is set if the reader says that it fails on the stable release.
	NeedsRescue bool
}

// Pack returns the facts in their compact form. An unknown value, as from a later version, becomes the zero
// value.
func (f *Facts) Pack() PackedFacts {
	return PackedFacts{
		Kind:        Kind(indexOrZero(kinds, f.Kind)),
		Waits:       Wait(indexOrZero(waits, f.Waiting)),
		Update:      Update(indexOrZero(updates, f.Update)),
		Skip:        Skip(indexOrZero(skips, f.Skip)),
		NoReplicas:  f.NoReplicas,
		Exited:      f.Exited,
		Unverified:  f.Unverified,
		NoTrial:     f.NoTrial,
		Trial:       f.Trial,
		NeedsRescue: f.Stable == "failed",
		ExitStatus:  f.ExitStatus,
		Deleted:     f.Deleted,
	}
}

// unpack returns the facts that a list of readers shows.
func (p PackedFacts) unpack(texts rowTexts) Facts {
	return Facts{
		Kind:       kinds[p.Kind],
		Waiting:    waits[p.Waits],
		Skip:       skips[p.Skip],
		Pods:       texts.pods,
		Group:      texts.group,
		NoReplicas: p.NoReplicas,
		Exited:     p.Exited,
		Unverified: p.Unverified,
		NoTrial:    p.NoTrial,
		Trial:      p.Trial,
		ExitStatus: p.ExitStatus,
	}
}

// exitStatus parses a status from 1 to 255. It returns 0 for any other text, because a parameter that starts
// with x- never causes an error.
func exitStatus(text string) uint8 {
	status, err := strconv.ParseUint(text, 10, 8)
	if err != nil {
		return 0
	}
	return uint8(status)
}

// indexOrZero returns the index of a value in a short list, or 0 if the list lacks it.
func indexOrZero[T comparable](list []T, value T) uint8 {
	return uint8(max(slices.Index(list, value), 0))
}
