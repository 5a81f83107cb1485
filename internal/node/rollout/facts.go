package rollout

import (
	"fmt"
	"slices"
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
	Unverified bool   `json:",omitempty"`
	NoTrial    bool   `json:",omitempty"`
	Trial      bool   `json:",omitempty"`
}

// The table stores an index into these lists.
var (
	kinds = []string{"", "agent", "program", "export"}
	waits = []string{"", "progress", "room"}
)

const (
	kindExport = 3
	waitRoom   = 2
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
	case (f.NoTrial || f.Trial) && f.Kind != kinds[kindExport]:
		return f, fmt.Errorf("trial and scope need kind=export, not %s", f.Kind)
	}
	return f, nil
}

// traits are compact Facts.
type traits struct {
	kind, waiting                                   uint8
	exited, unverified, noTrial, trial, needsRescue bool
}

// traits turns a word of a later version into the first of its list.
func (f *Facts) traits() traits {
	return traits{
		kind: index(kinds, f.Kind), waiting: index(waits, f.Waiting),
		exited: f.Exited, unverified: f.Unverified, noTrial: f.NoTrial, trial: f.Trial, needsRescue: f.Stable == "failed",
	}
}

func (t traits) facts(pods string) Facts {
	return Facts{Kind: kinds[t.kind], Waiting: waits[t.waiting], Pods: pods, Exited: t.exited, Unverified: t.unverified, NoTrial: t.noTrial, Trial: t.trial}
}

func index[T comparable](list []T, value T) uint8 { return uint8(max(slices.Index(list, value), 0)) } //nolint:gosec // the lists are short
