package configexport

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A run of TestRandomDeploys is a script with one step on each line, such as "412 scale 0 3". A new kind of step
// changes the script that a seed yields, so TestDeployRegressions stores scripts instead of seeds.
//
// Within a step, random numbers still decide the races, such as whether Kubernetes or the operator acts first. So a
// script names its seed, and each line begins with the step's position in that seed's stream of numbers.

// seekableSource is a seed's stream of random numbers.
type seekableSource struct {
	seed      uint64
	generator rand.PCG
	position  int
}

func (s *seekableSource) Uint64() uint64 {
	s.position++
	return s.generator.Uint64()
}

func (s *seekableSource) seek(position int) {
	s.generator.Seed(s.seed, 0)
	s.position = 0
	for s.position < position {
		s.Uint64()
	}
}

// replay runs a script. It skips the lines that begin with "#".
func (r *deployRun) replay(script string) {
	for line := range strings.Lines(script) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		words := strings.Fields(line)
		r.source.seek(r.number(words[0]))
		r.runStep(words[1], words[2:])
	}
}

// do adds a step to the run's script, and runs it.
func (r *deployRun) do(action string, args ...any) {
	words := strings.Fields(fmt.Sprintln(args...))
	r.script += fmt.Sprintln(append([]any{r.source.position, action}, args...)...)
	r.runStep(action, words)
}

// unusualSteps are the faults and manual changes.
var unusualSteps = []string{
	"promote", "undo-rollout", "undo-workload", "pause-workload", "pause-export", "edit-copy", "delete-copy", "restore",
	"refuse-writes", "stop-store", "kill-at-write",
}

// runStep runs one line of a script. A step names a workload by its index.
func (r *deployRun) runStep(action string, args []string) {
	steps := map[string]func(){
		"seed":  func() { r.source.seed = uint64(r.number(args[0])) },
		"chart": func() { r.defineChart(args[0], args[1], args[2:]) },
		"trait": func() { r.traits[args[0]] = true },
		"deploy": func() {
			r.deploy(chartValues{chartKeys: chartKeys{original: args[0], value: args[1]}, images: [2]string(args[2:])})
		},
		"wait":            func() { r.advance(r.duration(args[0])) },
		"await-delivery":  func() { r.awaitDelivery(r.duration(args[0])) },
		"expect-delivery": r.expectDelivery,
		"promote":         r.promote,
		"undo-rollout":    r.undoRollout,
		"undo-workload":   func() { r.undoDeployment(r.number(args[0])) },
		"scale":           func() { r.scale(r.number(args[0]), r.number(args[1])) },
		"pause-workload":  func() { r.pauseDeployment(r.number(args[0])) },
		"pause-export":    func() { r.pauseExport(r.number(args[0])) },
		"edit-copy":       func() { r.editCopy(r.number(args[0])) },
		"delete-copy":     func() { r.deleteCopy(r.number(args[0])) },
		"restore":         func() { r.restore(args[0] == withoutKeys, r.duration(args[1])) },
		"refuse-writes":   func() { r.refuseWrites(args[0]) },
		"stop-store":      r.stopStore,
		"kill-at-write":   func() { r.writesUntilKill = r.number(args[0]) },
		"cancel-kill":     func() { r.writesUntilKill = 0 },
		"end-faults":      r.endFaults,
	}
	if steps[action] == nil {
		r.t.Fatalf("the script has the unknown step %q", action)
	}
	if slices.Contains(unusualSteps, action) {
		r.unusualEvents[action] = true
	}
	steps[action]()
}

func (r *deployRun) number(word string) int {
	number, err := strconv.Atoi(word)
	if err != nil {
		r.t.Fatal(err)
	}
	return number
}

func (r *deployRun) duration(word string) time.Duration {
	duration, err := time.ParseDuration(word)
	if err != nil {
		r.t.Fatal(err)
	}
	return duration
}
