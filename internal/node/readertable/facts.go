package readertable

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxPods limits the names in Facts.Pods.
const maxPods = 20

// Facts are the content of the header Conclave-Reader-Facts; docs/reference/api.md describes them.
type Facts struct {
	Kind       string `json:",omitempty"`
	Stable     string `json:",omitempty"`
	Waiting    string `json:",omitempty"`
	Pods       string `json:",omitempty"`
	Exited     bool   `json:",omitempty"`
	ExitStatus uint8  `json:",omitempty"`
	Unverified bool   `json:",omitempty"`
	NoTrial    bool   `json:",omitempty"`
	Trial      bool   `json:",omitempty"`
}

// Kind is the kind of software that a reader is.
type Kind uint8

const (
	// NoFacts is a reader that sends no facts: a script, or an agent of 0.3.0.
	NoFacts Kind = iota
	// Agent is conclave agent.
	Agent
	// Program is a program that follows its document with package client.
	Program
	// Export is a ConfigExport, which reports for all pods of its workloads.
	Export
)

// Wait says why a reader is still applying. The time of a wait doesn't count towards its timeout.
type Wait uint8

const (
	// NoWait means that the reader gives no reason.
	NoWait Wait = iota
	// WaitProgress means that an update of several pods makes progress.
	WaitProgress
	// WaitRoom means that no pod can run to try the document.
	WaitRoom
)

// These are the header's words for each Kind and Wait.
var (
	kinds = []string{NoFacts: "", Agent: "agent", Program: "program", Export: "export"}
	waits = []string{NoWait: "", WaitProgress: "progress", WaitRoom: "room"}
)

// factValues lists the values of each fact but pods.
var factValues = map[string][]string{
	"kind": kinds[1:], "stable": {"worked", "failed"}, "waiting": waits[1:],
	"exit": {"0"}, "acceptance": {"unverified"}, "trial": {"none"}, "scope": {"trial"},
}

// ParseFacts reads the header of a reader that reports a state.
func ParseFacts(header string, state State) (Facts, error) {
	given := map[string]string{}
	for parameter := range strings.SplitSeq(header, ";") {
		key, value, _ := strings.Cut(strings.TrimSpace(parameter), "=")
		switch values, known := factValues[key]; {
		case key == "x-status": // It takes any value.
		case key == "" && value == "", strings.HasPrefix(key, "x-"):
			continue
		case given[key] != "":
			return Facts{}, fmt.Errorf("%s appears twice", key)
		case key == "pods":
			if names := strings.Split(value, ","); len(names) > maxPods || slices.ContainsFunc(names, invalidName) {
				return Facts{}, fmt.Errorf("pods must be 1 to %d names of readers with commas between them, not %.80q", maxPods, value)
			}
		case !known:
			return Facts{}, fmt.Errorf("parameter %.80q is unknown; use kind, stable, exit, acceptance, trial, scope, waiting and pods", key)
		case !slices.Contains(values, value):
			return Facts{}, fmt.Errorf("%s %.80q is unknown; use %s", key, value, strings.Join(values, " or "))
		}
		given[key] = value
	}
	f := Facts{
		ExitStatus: exitStatus(given["x-status"]),

		Kind: given["kind"], Stable: given["stable"], Waiting: given["waiting"], Pods: strings.Clone(given["pods"]),
		Exited: given["exit"] != "", Unverified: given["acceptance"] != "", NoTrial: given["trial"] != "", Trial: given["scope"] != "",
	}
	switch {
	case f.Kind == "":
		return f, fmt.Errorf("kind is missing; use %s", strings.Join(kinds[1:], " or "))
	case f.Exited && state != Leaving:
		return f, fmt.Errorf("exit needs state=leaving, not %s", state)
	case f.Waiting != "" && state != Applying:
		return f, fmt.Errorf("waiting needs state=applying, not %s", state)
	case (f.NoTrial || f.Trial) && f.Kind != kinds[Export]:
		return f, fmt.Errorf("trial and scope need kind=export, not %s", f.Kind)
	}
	return f, nil
}

// Traits are Facts as compact values.
type Traits struct {
	Kind  Kind
	Waits Wait
	// Exited is set if the reader leaves because its program ended by itself, with status 0.
	Exited bool
	// ExitStatus is that of a program that crashed, or 0.
	ExitStatus uint8
	// Unverified is set if the reader can't tell whether its program read the document.
	Unverified bool
	// NoTrial is set if an export's workloads allow no trial pod.
	NoTrial bool
	// Trial is set if an export's verdict covers only its trial pods.
	Trial bool
	// NeedsRescue is set if the reader says that it fails on the stable release.
	NeedsRescue bool
}

// Traits returns the facts as values. A word of a later version becomes the zero value.
func (f *Facts) Traits() Traits {
	return Traits{
		Kind: Kind(index(kinds, f.Kind)), Waits: Wait(index(waits, f.Waiting)),
		Exited: f.Exited, Unverified: f.Unverified, NoTrial: f.NoTrial, Trial: f.Trial, NeedsRescue: f.Stable == "failed",
		ExitStatus: f.ExitStatus,
	}
}

func (t Traits) facts(pods string) Facts {
	return Facts{
		Kind: kinds[t.Kind], Waiting: waits[t.Waits], Pods: pods,
		Exited: t.Exited, Unverified: t.Unverified, NoTrial: t.NoTrial, Trial: t.Trial,
		ExitStatus: t.ExitStatus,
	}
}

// exitStatus returns a status from 1 to 255, or else 0. No fact that starts with x- is refused.
func exitStatus(text string) uint8 {
	status, err := strconv.ParseUint(text, 10, 8)
	if err != nil {
		return 0
	}
	return uint8(status)
}

// index returns a value's place in a short list, or 0 if the list lacks it.
func index[T comparable](list []T, value T) uint8 { return uint8(max(slices.Index(list, value), 0)) }
