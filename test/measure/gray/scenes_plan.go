//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
)

const (
	// allScenes is the argument that names every scene.
	allScenes = "scenes"
	// scenesDir holds the scenes' results, inside the results directory.
	scenesDir = "scenes"
	// minCPUFactor keeps the lowest quota above the kernel's minimum of 10 millicores.
	minCPUFactor = 0.25
)

// The values of -mixed say which member runs the baseline.
const (
	mixedHealthy = "healthy"
	mixedCut     = "cut"
)

// A variant changes a scene's cluster or fleet. The scene's limits stay the same.
type variant struct {
	LongPolls bool
	Members   int
	PeerTLS   bool
	// Mixed is mixedHealthy or mixedCut if the first member runs the baseline, and otherwise empty.
	Mixed string
	// CPUFactor scales the quotas, after they are sized for the machine.
	CPUFactor float64
}

var plainVariant = variant{Members: usualMembers, CPUFactor: 1}

// labels names the differences from the plain variant.
func (v variant) labels() []string {
	var labels []string
	if v.LongPolls {
		labels = append(labels, "long-polls")
	}
	if v.Members > usualMembers {
		labels = append(labels, fmt.Sprint("members=", v.Members))
	}
	if v.PeerTLS {
		labels = append(labels, "peer-tls")
	}
	if v.Mixed != "" {
		labels = append(labels, "mixed="+v.Mixed)
	}
	if v.CPUFactor != 1 {
		labels = append(labels, fmt.Sprint("cpu=", v.CPUFactor))
	}
	return labels
}

func (v variant) validate() error {
	if v.Members != usualMembers && v.Members != len(allMemberNames) {
		return fmt.Errorf("-members is %d; choose %d or %d", v.Members, usualMembers, len(allMemberNames))
	}
	if !slices.Contains([]string{"", mixedHealthy, mixedCut}, v.Mixed) {
		return fmt.Errorf("-mixed is %q; choose %s or %s", v.Mixed, mixedHealthy, mixedCut)
	}
	if !(v.CPUFactor >= minCPUFactor) {
		return fmt.Errorf("-cpu is %v; the kernel's smallest quota needs at least %v", v.CPUFactor, minCPUFactor)
	}
	return nil
}

// A sceneSetup is the part of a trial that only a scene has.
type sceneSetup struct {
	Name string
	variant
	// MachineFactor scales the quotas to the machine's speed. fitQuotas sets it.
	MachineFactor float64
	// BaselineProgram is the node of the first member, if the versions are mixed.
	BaselineProgram string
	PrintTimeline   bool
}

func (s *sceneSetup) scene() scene {
	found, _ := findScene(s.Name)
	return found
}

// appliesTo reports whether a system can run the scene in a variant.
func (s scene) appliesTo(system string, v variant) bool {
	changesNodeOrFleet := v.LongPolls || v.PeerTLS || v.Mixed != ""
	if s.soleMember && (changesNodeOrFleet || v.Members != usualMembers) {
		return false
	}
	if s.slowsMember && v.LongPolls {
		return false
	}
	if v.Mixed == mixedCut && !s.cutsMember {
		return false
	}
	switch system {
	case baselineName:
		return v.Mixed == ""
	case etcdName:
		return !s.soleMember && !changesNodeOrFleet
	case consulName:
		return false
	default:
		return true
	}
}

// namesScenes reports whether the arguments are scenes, and not faults.
func (o options) namesScenes() bool {
	return slices.ContainsFunc(o.arguments, func(argument string) bool {
		_, found := findScene(argument)
		return found || argument == allScenes
	})
}

// selectScenes returns the scenes that the arguments name, each once.
func selectScenes(arguments []string) ([]scene, error) {
	for _, argument := range arguments {
		if _, found := findScene(argument); !found && argument != allScenes {
			return nil, fmt.Errorf("there is no scene %q; flags go before the scenes, and faults need a run of their own", argument)
		}
	}
	if slices.Contains(arguments, allScenes) {
		return scenes, nil
	}
	isUnnamed := func(s scene) bool { return !slices.Contains(arguments, s.name) }
	return slices.DeleteFunc(slices.Clone(scenes), isUnnamed), nil
}

// planScenes returns the trials of the named scenes, without their directories. It leaves out each system to
// which a scene doesn't apply.
func planScenes(o options) ([]trial, error) {
	selected, err := selectScenes(o.arguments)
	if err := errors.Join(err, o.variant.validate()); err != nil {
		return nil, err
	}
	var trials []trial
	for _, s := range selected {
		systems := slices.DeleteFunc(slices.Clone(o.systems), func(name string) bool {
			return !s.appliesTo(name, o.variant)
		})
		if len(systems) == 0 {
			fmt.Fprintf(os.Stderr, "%s is left out, because it doesn't apply to these systems and flags.\n", s.name)
		}
		for _, system := range systems {
			t, err := o.sceneTrial(s, system)
			if err != nil {
				return nil, err
			}
			trials = append(trials, t)
		}
	}
	if len(trials) == 0 {
		return nil, errors.New("no scene is left; test/measure/gray/README.md says which variants a scene has")
	}
	return slices.Repeat(trials, o.runs), nil
}

func (o options) sceneTrial(s scene, system string) (trial, error) {
	program, err := o.findProgram(system)
	if err != nil {
		return trial{}, err
	}
	setup := &sceneSetup{Name: s.name, variant: o.variant, PrintTimeline: o.timeline}
	if s.soleMember {
		setup.Members = 1
	}
	if setup.Mixed != "" {
		if o.programs[baselineName] == "" {
			return trial{}, errors.New("-mixed needs -baseline, the node of another build")
		}
		setup.BaselineProgram, err = o.findProgram(baselineName)
		if err != nil {
			return trial{}, err
		}
	}
	return trial{
		scenario: scenario{Fault: noFault, Role: followerRole},
		Scene:    setup,
		System:   system,
		Program:  program,
		Operator: o.operator && system != etcdName && !s.soleMember,
	}, nil
}
