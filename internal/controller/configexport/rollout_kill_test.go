package configexport

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const secondName = "web-login"

// secondSource reads the same keys as the fixture.
type secondSource struct {
	*fixture
	reported store.Verdict
	cutOff   bool
}

func (s *secondSource) report(_ context.Context, v store.Verdict) (*store.Document, error) {
	if s.cutOff || s.storeDown || s.now.Before(s.downUntil) || (v != s.reported && s.write() != nil) {
		return nil, errKilled
	}
	s.reported = v
	return s.answer(v), nil
}

// withSecondExport gives the workload a Secret too. Its program crashes if the two differ.
func withSecondExport(s *fixture) {
	second := s.export().DeepCopy()
	second.Name, second.Spec.Target = secondName, v1.TargetSecret
	s.add(second)
	s.second = &secondSource{fixture: s}
	app := &templateOf(s.objects[s.workload]).Spec.Containers[0]
	app.EnvFrom = append(app.EnvFrom, corev1.EnvFromSource{
		SecretRef: &corev1.SecretEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: secondName}},
	})
}

func asItIs(*fixture)         {}
func needyImage(s *fixture)   { s.setImage("needy") }
func revokeStable(s *fixture) { s.revoked = s.stable }

func stumblingImage(s *fixture) {
	s.setImage("stumbling")
	s.run(90 * time.Second)
}

// With maxUnavailable 1 and the default surge, the update starts two pods at once.
func noRoom(s *fixture) {
	s.full = true
	s.deployment().Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxUnavailable: new(intstr.FromInt32(1))}
}

// change is one rollout, and how it must end.
type change struct {
	kind, mode      string
	before          func(*fixture)
	target          v1.ExportTarget
	result, message string
	// reached is the most pods outside the trial that may start with the candidate.
	reached int
}

var changes = map[string]change{
	"crash": {"Deployment", "crash", asItIs, "", "rejected",
		"exited with code 3 (Error). To see why its trial failed, run `kubectl",
		0},
	"late crash":          {"Deployment", "late", asItIs, v1.TargetSecret, "rejected", "exited with code 3", 0},
	"unready":             {"Deployment", "unready", asItIs, "", "rejected", "didn't become ready within 1m40s", 0},
	"fading":              {"Deployment", "fading", asItIs, "", "rejected", "was ready, and then unready for 30s", 0},
	"invalid":             {"Deployment", "invalid", asItIs, "", "rejected", "is not a ConfigMap key", 0},
	"good":                {"Deployment", "better", asItIs, v1.TargetSecret, "completed", "is current.", replicas},
	"crash in the update": {"Deployment", "outside", asItIs, "", "rejected", "exited with code 3", 1},
	"stuck update":        {"Deployment", "stuck", asItIs, "", "rejected", "didn't become ready within 1m40s", 1},
	"image and key":       {"Deployment", "cure", needyImage, "", "completed", "is current.", replicas},
	"revoked password":    {"Deployment", "cure", revokeStable, "", "completed", "3 of 3 pods work", replicas},
	"habit":               {"Deployment", "better", stumblingImage, "", "completed", "is current.", replicas},
	"crash like a habit":  {"Deployment", "crash", stumblingImage, "", "rejected", "exited with code 3", 0},
	"no room":             {"Deployment", "better", noRoom, "", "completed", "is current.", replicas},
	"crash without room":  {"Deployment", "crash", noRoom, "", "rejected", "exited with code 3", 2},
	"StatefulSet crash":   {"StatefulSet", "crash", asItIs, "", "rejected", "pod web-2 failed", 1},
	"StatefulSet unready": {"StatefulSet", "unready", asItIs, "", "rejected", "pod web-2 didn't become ready", 1},
	"StatefulSet cure":    {"StatefulSet", "cure", needyImage, "", "completed", "without a trial", replicas + 1},
}

// maxReached returns how many pods outside the trial may start with the candidate. A pod of the needy image reads the
// candidate at its next restart. If the operator is down for long, Kubernetes then finishes that image's update, and
// the operator's one restart follows.
func (c change) maxReached(s *fixture) int {
	isNeedy := templateOf(s.objects[s.workload]).Spec.Containers[0].Image == "needy"
	if isNeedy && s.downtime > silence {
		return c.reached + replicas
	}
	return c.reached
}

// simulate rolls the change out, and kills the operator at a write. fixture.admit checks each write.
func (c change) simulate(s *fixture, killAt int, downtime time.Duration) {
	c.before(s)
	s.writes, s.killAt, s.downtime = 0, killAt, downtime
	s.run(3 * tick)
	s.start(c.mode)
	seen := map[types.UID]bool{}
	s.until("the rollout's end", func() bool { return s.ran(c.mode, seen) > c.maxReached(s) || s.candidate == "" })
	s.require(len(seen) <= c.maxReached(s), "the candidate reached too many pods")
	s.require(s.result == c.result || (s.result == "silent" && downtime > silence), "the result is "+c.result)
	s.require(s.result != "completed" || s.restarts == 1,
		fmt.Sprint("a change restarts the workload once, not ", s.restarts))
	if s.result == "silent" && c.mode == "cure" {
		s.start(c.mode) // Nothing works without it.
		s.lastReport = s.downUntil
	}
	s.settle()
	s.require(s.result == "silent" || strings.Contains(s.ready(), c.message), "Ready says "+c.message)
}

// eachChange runs a test for each change, for one export and for a group.
func eachChange(t *testing.T, test func(t *testing.T, c change, newFixture func() *fixture)) {
	for name, c := range changes {
		for exports, option := range map[string]func(*fixture){"alone": asItIs, "group": withSecondExport} {
			t.Run(name+"/"+exports, func(t *testing.T) {
				t.Parallel()
				test(t, c, func() *fixture { return newFixture(t, c.kind, c.target, option) })
			})
		}
	}
}

func TestRolloutOutcomes(t *testing.T) {
	for name, c := range changes {
		t.Run(name, func(t *testing.T) { c.simulate(newFixture(t, c.kind, c.target, withSecondExport), 0, 0) })
	}
}

func TestTheOperatorIsKilledAtEachWrite(t *testing.T) {
	tier.Long(t)
	eachChange(t, func(t *testing.T, c change, newFixture func() *fixture) {
		whole := newFixture()
		c.simulate(whole, 0, 0)
		for killAt := 1; killAt <= whole.writes; killAt++ {
			c.simulate(newFixture(), killAt, tick)
			c.simulate(newFixture(), killAt, silence+4*tick)
		}
		t.Logf("killed at each of %d writes", whole.writes)
	})
}

func TestGroupWaitsForUnreadExport(t *testing.T) {
	s := newFixture(t, "Deployment", "", withSecondExport)
	trialIsReady(s)
	s.second.cutOff = true
	s.run(3 * bake)
	s.require(s.shared() == "good" && strings.HasPrefix(s.ready(), "StoreUnavailable"), "the other export changes nothing")
	s.second.cutOff = false
	s.settle()
	s.require(s.result == "completed" && s.verdict.Facts.Group != "" && s.verdict == s.second.reported,
		"both report one verdict")
}

func TestTheLastFailedPodStaysUntilTheKeysMoveOn(t *testing.T) {
	for name, moveOn := range map[string]func(*fixture){
		"a revert":        func(s *fixture) { s.keys = s.stable },
		"the next commit": func(s *fixture) { s.start("better") },
		"no spec.rollout": func(s *fixture) { s.export().Spec.Rollout = nil },
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "Deployment", "")
			kept := func() []*corev1.Pod {
				return slices.DeleteFunc(all[*corev1.Pod](s.cluster), func(pod *corev1.Pod) bool { return !isKept(pod) })
			}
			earlier := ""
			for range 2 {
				s.start("crash")
				s.settle()
				s.require(len(kept()) == 1 && kept()[0].Name != earlier, "only the last failed pod stays")
				earlier = kept()[0].Name
				s.require(strings.Contains(s.ready(), "logs "+earlier+" -c app`"), "Ready prints the command")
			}
			moveOn(s)
			s.run(2 * tick)
			s.require(len(kept()) == 0 && !strings.Contains(s.ready(), "logs"), "the pod and the command are gone")
		})
	}
}
