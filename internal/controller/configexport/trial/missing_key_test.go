package trial

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestNeededKeys(t *testing.T) {
	const mount = `containers: [{name: a, volumeMounts: [{name: v, mountPath: /a, subPath: a.conf}]}], `
	for pod, want := range map[string][]string{
		mount + `volumes: [{name: v, configMap: {name: web}}]`:                              {"a.conf"},
		mount + `volumes: [{name: v, projected: {sources: [{configMap: {name: web}}]}}]`:    {"a.conf"},
		mount + `volumes: [{name: v, configMap: {name: web, items: [{key: k, path: a}]}}]`:  {"k"},
		mount + `volumes: [{name: v, configMap: {name: web, optional: true}}]`:              nil,
		mount + `volumes: [{name: v, secret: {secretName: web}}]`:                           nil,
		mount + `volumes: [{name: v, emptyDir: {}}, {name: other, configMap: {name: web}}]`: nil,

		`initContainers: [{volumeMounts: [{name: v, subPath: ./b}]}], volumes: [{name: v, configMap: {name: web}}]`: {"b"},

		`containers: [{volumeMounts: [{name: v}]}], volumes: [{name: v, configMap: {name: web}}]`:    nil,
		`containers: [{env: [{valueFrom: {configMapKeyRef: {name: web, key: k}}}]}]`:                 {"k"},
		`containers: [{env: [{valueFrom: {configMapKeyRef: {name: web, key: k, optional: true}}}]}]`: nil,
		`containers: [{envFrom: [{configMapRef: {name: web}}]}]`:                                     nil,
	} {
		export := &v1.ConfigExport{ObjectMeta: metav1.ObjectMeta{Name: "web"}}
		if got := NeededKeys(parse[corev1.PodSpec](t, "{"+pod+"}"), export); !slices.Equal(got, want) {
			t.Errorf("NeededKeys(%s) = %q, want %q", pod, got, want)
		}
	}
}

func TestDecideMissingKey(t *testing.T) {
	needsNewKey := func(s *fixture) {
		s.workload().Links["web"] = Link{NeededKeys: []string{"old", "new"}}
		s.export().SharedKeys = []string{"old"}
		s.export().Candidate.Keys = []string{"old", "new"}
		s.updated = []podTimeline{readyFrom(16), readyFrom(16), readyFrom(16)}
		firstStep(s)
	}
	stableHasKey := func(s *fixture) { s.export().SharedKeys = []string{"old", "new"} }
	candidateLacksKey := func(s *fixture) { s.export().Candidate.Keys = []string{"old"} }
	notOffered := func(s *fixture) {
		s.export().Reply.Candidate = false
		s.export().Candidate.Digest = ""
	}
	statefulSet := func(s *fixture) { s.workload().Kind = "StatefulSet" }
	dead := neverReady.diesAt(0)
	checkRows(t, steps{needsNewKey}, []row{
		{"the rescue is asked for at once", steps{until(0)}, "phase=Trial & stable=failed & needs key new"},
		{"the trial still runs", steps{until(12)}, "phase=Trial & trialPods=1"},
		{"for 10 s", steps{until(13)}, "phase=Updating & trialPods=1"},
		{"the update stays a rescue", steps{until(13), stableHasKey, until(40)}, "phase=Updated & stable=failed"},
		{"without a trial, the update begins at once", steps{noTrial, until(1)}, "phase=Updating"},
		{"it needs no offer to ask", steps{noTrial, notOffered, until(0)}, "state=applying & stable=failed"},
		{"an unready pod doesn't hold up a StatefulSet",
			steps{noTrial, statefulSet, updated(), remaining(hangsFrom(0)), until(4)}, "stuck=[old0]"},
		{"a failed trial rejects", steps{tried(dead), until(1)}, "state=rejected & stable=worked & !needs key"},
		{"also during the update", steps{tried(readyFrom(2).diesAt(40)), until(40)}, "state=rejected & cause=evidence"},
		{"a failed update rejects", steps{noTrial, updated(dead, dead, dead), until(20)},
			"state=rejected & cause=evidence"},
		{"a withdrawal ends the rescue", steps{until(5), noCandidate, candidateLacksKey, until(6)},
			"state=accepted & stable=worked"},
		{"a key in both contents is no rescue", steps{stableHasKey, until(40)}, "phase=Trial & !stable=failed"},
		{"nor is a key in neither", steps{candidateLacksKey, until(40)}, "phase=Trial & !stable=failed"},
	})
}
