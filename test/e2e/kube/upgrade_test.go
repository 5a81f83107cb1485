package kube

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	releases "github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/e2e/history"
	"github.com/conclave-dev/conclave/test/tier"
)

// upgradeRows come first, because they need a Kubernetes without the CRDs. They leave it so.
var upgradeRows = []row{{
	name: "upgrade from 0.2.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom020,
	expected: "No application restarts, also at level 5. Old agents and exports get the next change. A rollout completes. No read or write fails.",
}, {
	name: "upgrade from 0.3.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom030,
	expected: "No application restarts, also at level 6. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "upgrade from 0.4.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom040,
	expected: "No application restarts, also at level 7. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "upgrade from 0.5.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom050,
	expected: "No application restarts, also at level 8. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "go back to 0.5.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).goBackTo050,
	expected: "After an upgrade at level 7, `helm rollback` restarts no application. Agents and exports get the next change. No read or write fails.",
}, {
	name: "upgrade from 0.6.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom060,
	expected: "No application restarts. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "go back to 0.6.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).goBackTo060,
	expected: "After an upgrade, `helm rollback` restarts no application. Agents and exports get the next change. No read or write fails.",
}, {
	name: "upgrade from 0.7.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom070,
	expected: "No application restarts. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "go back to 0.7.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).goBackTo070,
	expected: "The upgrade writes nothing to the store. After `helm rollback`, declared rules stay in force. No read or write fails.",
}, {
	name: "upgrade from 0.8.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom080,
	expected: "No application restarts. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "go back to 0.8.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).goBackTo080,
	expected: "After an upgrade, `helm rollback` restarts no application. Agents and exports get the next change. No read or write fails.",
}, {
	name: "upgrade from 0.9.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom090,
	expected: "No application restarts, also at level 9. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "go back to 0.9.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).goBackTo090,
	expected: "An open bake ends after the upgrade. At level 8, `helm rollback` restarts no application. No read or write fails.",
}, {
	name: "upgrade from 0.10.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom0100,
	expected: "No application restarts. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "go back to 0.10.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).goBackTo0100,
	expected: "An open bake ends after the upgrade. `helm rollback` restarts no application. No read or write fails.",
}, {
	name: "upgrade from 0.11.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).upgradeFrom0110,
	expected: "No application restarts. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "go back to 0.11.0", tier: tier.Release, needs: aWriter | nodeControl, run: (*suite).goBackTo0110,
	expected: "An open bake ends after the upgrade. `helm rollback` restarts no application. No read or write fails.",
}}

// highestLevel is the highest feature level of the work tree's node.
const highestLevel = 9

// runnerPod runs a program under the agent of a release. The program prints a line at each start.
const runnerPod = `
apiVersion: v1
kind: Pod
metadata: {name: runner, labels: {app.kubernetes.io/name: runner}}
spec:
  serviceAccountName: reader
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: app
    image: conclave-shell:VERSION
    command: [/conclave, agent, ` + testNamespace + `, --prefix=app/, --on-change=restart, "--endpoint=` + sampleEndpoint + `",
      --ca=/credentials/ca.crt, --client-token-file=/credentials/token, --, sh, -c, 'echo "started with $GREETING"; exec sleep 3600']
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: credentials, mountPath: /credentials}]
  volumes:
  - name: credentials
    projected:
      sources:
      - serviceAccountToken: {audience: cfg.` + testNamespace + `.svc, path: token}
      - configMap: {name: cfg-ca}
`

// installation is testNamespace with the samples of a release.
type installation struct {
	*fixture
	from releases.Release
	// source and chart are the release's source tree and packaged chart.
	source, chart string
	// greetings are the values that the ConfigSet has had, oldest first.
	greetings []string
}

func (s *suite) upgradeFrom020(t *testing.T) {
	u := s.installRelease(t, releases.V020)
	w := u.upgradeUnderLoad(func() {})
	u.change("howdy")
	w.mark(t, "changed")
	u.rollOut("ahoy")
	s.expectNoFailedRequest(t, "upgrade from 0.2.0", w.stop(t))
}

func (s *suite) upgradeFrom030(t *testing.T) {
	s.upgradeDuringRollout(t, releases.V030)
}

func (s *suite) upgradeFrom040(t *testing.T) {
	s.upgradeDuringRollout(t, releases.V040)
}

func (s *suite) upgradeFrom050(t *testing.T) {
	s.upgradeDuringRollout(t, releases.V050)
}

func (s *suite) upgradeFrom060(t *testing.T) {
	s.upgradeDuringRollout(t, releases.V060)
}

func (s *suite) upgradeFrom070(t *testing.T) {
	s.upgradeDuringRollout(t, releases.V070)
}

func (s *suite) upgradeFrom080(t *testing.T) {
	s.upgradeDuringRollout(t, releases.V080)
}

func (s *suite) upgradeFrom090(t *testing.T) {
	s.upgradeDuringRollout(t, releases.V090)
}

func (s *suite) upgradeFrom0100(t *testing.T) {
	s.upgradeDuringRollout(t, releases.V0100)
}

func (s *suite) upgradeFrom0110(t *testing.T) {
	s.upgradeDuringRollout(t, releases.V0110)
}

func (s *suite) goBackTo050(t *testing.T) {
	s.goBackTo(t, releases.V050)
}

func (s *suite) goBackTo060(t *testing.T) {
	s.goBackTo(t, releases.V060)
}

// goBackTo follows the changelog's way back, for an installation that uses no new field.
func (s *suite) goBackTo(t *testing.T, from releases.Release) {
	u := s.installRelease(t, from)
	u.upgradeChart()
	u.goBack()
}

// goBack rolls an upgraded chart back under load.
func (u *installation) goBack() {
	s, t := u.suite, u.t
	u.change("howdy") // The old operator will find a status and annotations that the new one wrote.
	before := u.applications()
	w := u.startWriter(t, "while-going-back", "", "--attempts=2")
	w.mark(t, "asked")

	began := time.Now()
	oldImage := "conclave:" + u.from.Version
	u.helm("rollback", release, "1")
	u.awaitImage(sampleCluster, oldImage, v1.ReasonAllGood)
	s.recordReadyTime("helm rollback -> AllGood with the old version", began)
	w.mark(t, "rolled back")
	w.awaitWrites(t, enoughWrites)
	u.expectMembers(u.connect(), oldImage)
	u.expectUndisturbed("the rollback", before)
	u.change("ahoy")
	s.expectNoFailedRequest(t, "go back to "+u.from.Version, w.stop(t))
}

// expectNoFailedRequest checks the writes and the reads after the mark "asked".
func (s *suite) expectNoFailedRequest(t *testing.T, what string, h *history.History) {
	t.Helper()
	s.expectNoFailedWrite(t, what, h)
	asked := h.At("asked")
	reads := 0
	for _, operation := range h.Operations {
		if operation.Kind != history.Get || operation.End < asked || operation.Start > h.At("stopped") {
			continue
		}
		reads++
		if operation.Outcome != history.Done {
			t.Errorf("%s: got the failed read %v, want none", what, operation)
		}
	}
	if reads == 0 {
		t.Errorf("%s: the history has no reads", what)
	}
	s.recordMeasurement("  reads meanwhile", reads)
}

// upgradeDuringRollout upgrades during a step that selects three of four readers, so agents of both
// versions have the candidate. A long bake keeps the rollout in that step.
func (s *suite) upgradeDuringRollout(t *testing.T, from releases.Release) {
	u := s.installRelease(t, from)
	channel, _, _ := strings.Cut(u.sampleFrom(u.source, "configchannel.yaml", `"1", "10%", "50%"`,
		`"75%"`, "bake: 5m", "bake: 1h"), "\n  checks:")
	u.applyAll(channel)
	u.awaitChannel(v1.ReasonSynced, "2")
	u.applyAll(u.stagedPods("old", from.Version, 2), u.stagedPods("new", "e2e", 2), u.stagedExport(u.source))
	u.awaitStarts("welcome", "welcome", "welcome", "welcome")
	u.awaitPods("exported", `true welcome {"size": 8}`)
	u.awaitReaders(4)
	u.change("howdy")
	midway := []string{"welcome", "welcome howdy", "welcome howdy", "welcome howdy"}
	u.awaitStarts(midway...)
	u.awaitField("configchannel/live", ".status.conditions", "the bake to end")
	rollout := u.ctl("get", "configchannel/live", "--output=jsonpath={.status.rollout.id}")

	w := u.upgradeUnderLoad(func() {
		u.expect(0, u.adminToken, "GET /v1/channels/"+u.namespace+"/live", "", "200",
			`"id":`+rollout+",", `"state":"running"`, `"step":1`)
		u.awaitStarts(midway...)
	})
	began := time.Now()
	u.ctl("patch", "configchannel/live", "--type=merge", `--patch={"spec": {"bake": "10s"}}`)
	u.awaitChannel(v1.ReasonSynced, "3")
	s.recordMeasurement("  bake lowered to 10 s -> rolled out", time.Since(began))
	u.expect(0, u.adminToken, "GET /v1/channels/"+u.namespace+"/live", "", "200",
		`"id":`+rollout+",", `"state":"completed"`, "every step passed")
	u.awaitStarts("welcome howdy", "welcome howdy", "welcome howdy", "welcome howdy")
	u.awaitPods("exported", `true howdy {"size": 8}`)
	if got := u.ctl("get", "deployment/exported", "--output=jsonpath={.metadata.generation}"); got != "2" {
		t.Errorf("the channel's export left its Deployment at generation %s, want one restart", got)
	}
	u.expectOneStartPerGreeting()
	s.expectNoFailedRequest(t, "upgrade from "+from.Version, w.stop(t))
}

// installRelease starts a release with its applications, and delivers one change.
func (s *suite) installRelease(t *testing.T, from releases.Release) *installation {
	u := s.prepareRelease(t, from)
	u.install()
	u.change("welcome") // The Deployment now has a restart annotation of the release.
	return u
}

// prepareRelease finds a release's chart, and empties the Kubernetes when the test ends.
func (s *suite) prepareRelease(t *testing.T, from releases.Release) *installation {
	u := &installation{
		fixture: &fixture{suite: s, t: t, namespace: testNamespace, keys: []string{newKey()}},
		from:    from,
		source:  from.Source(t),
	}
	u.chart = fmt.Sprintf("%s/%s/conclave-%[2]s.tgz", os.Getenv(variableReleasedCharts), from.Version)
	if _, err := os.Stat(u.chart); err != nil {
		tier.Missing(t, "needs %s; test/e2e/kube.sh provides it: %v", variableReleasedCharts, err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			s.printEvidence(t)
			t.Log(s.try(context.WithoutCancel(t.Context()), "", "kubectl",
				"--namespace", testNamespace, "get", "conclave", "--output=wide"))
		}
		s.cleanUp(t)
		s.createNamespaces(t)
	})
	return u
}

// upgradeUnderLoad follows the upgrade steps of the changelog and docs/operate/upgrade.md, and raises
// the feature level by one, if there is a higher one. It calls check after the upgrade and after the raise.
func (u *installation) upgradeUnderLoad(check func()) *writerPod {
	t := u.t
	before := u.applications()
	t.Log(before)
	w := u.startWriter(t, "while-upgrading", "", "--attempts=2")
	w.mark(t, "asked")

	u.backUpNow("before-upgrade")
	u.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")
	w.mark(t, "backed up")
	u.upgradeChart()
	w.mark(t, "upgraded")
	w.awaitWrites(t, enoughWrites)
	u.expectUndisturbed("the upgrade", before)
	check()
	if u.from.Level == highestLevel {
		return w
	}

	level, began := fmt.Sprint(u.from.Level+1), time.Now()
	u.patch(`{"store": {"featureLevel": ` + level + `}}`)
	u.awaitField("raftcluster/cfg", ".status.store.featureLevel", level)
	u.recordMeasurement("  featureLevel set -> level "+level, time.Since(began))
	w.mark(t, "level "+level)
	w.awaitWrites(t, enoughWrites)
	u.expectUndisturbed("level "+level, before)
	check()
	return w
}

func (u *installation) applyAll(documents ...string) {
	u.t.Helper()
	u.must(u.apply(u.t, strings.Join(documents, "\n---\n")))
}

// install starts the release with its production sample, and the applications.
func (u *installation) install() {
	u.run(u.t, "helm", "install", release, u.chart, "--namespace", operatorNamespace,
		"--set", "rbac.restartWorkloads=true", "--wait", "--timeout", "100s")
	cluster, _, _ := strings.Cut(u.sampleFrom(u.source, "production.yaml", "17 3 * * *", "17 3 29 2 *",
		`s3: {endpoint: "https://s3.example.com", bucket: backups, prefix: cfg, secretName: cfg-s3}`, "claimName: backups"),
		"\n---")
	u.applyAll(backupPVC, secretManifest("cfg-keys", "keys: "+u.keys[0]), cluster)
	u.expectMembers(u.connect(), "conclave:"+u.from.Version)
	u.put("/v1/access/"+writerNamespace, `{"rules": [{"who": ["anonymous"], "may": ["read", "write"], "keys": [""]}]}`)
	u.put("/v1/access/"+u.namespace,
		`{"rules": [{"who": ["serviceaccount:`+u.namespace+`/reader"], "may": ["read"], "keys": ["app/"]}]}`)
	u.commit("hello")
	u.ctl("wait", "--for=condition=Ready", "--timeout=100s", "configset/app")
	u.applyAll(u.sampleFrom(u.source, "configexport.yaml"),
		u.sampleFrom(u.source, "agent.yaml", "conclave:dev", "conclave:"+u.from.Version),
		u.edit(runnerPod, "VERSION", u.from.Version))
	u.awaitDelivery("true greeting: hello")
}

// upgradeChart does steps 2, 4 and 5 of docs/operate/upgrade.md. The others don't apply to the sample.
func (u *installation) upgradeChart() {
	_, tag, _ := splitImage(u.image)
	began := time.Now()
	u.run(u.t, "helm", "upgrade", release, os.Getenv(variableChart), "--namespace", operatorNamespace,
		"--reset-then-reuse-values", "--set", "image.tag="+tag)
	u.await(u.t, "AllGood with the new version", fixtureTimeout, func(context.Context) (bool, any) {
		status := u.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
		return status.CurrentVersion != u.from.Version, status.CurrentVersion
	})
	u.recordReadyTime("helm upgrade from "+u.from.Version+" -> AllGood with the new version", began)
	u.expectMembers(u.connect(), u.image)
	u.awaitReason(v1.ConditionCapacityAtRisk, v1.ReasonCapacitySufficient, "")
	// The operator of 0.2.0 doesn't write this label, so the new one has seen the export.
	u.awaitField("deployment/app", ".metadata.labels", v1.LabelDigestPrefix+"app")
}

// expectMembers checks that all members run an image, at the feature level of the release.
func (u *installation) expectMembers(status v1.RaftClusterStatus, image string) {
	u.t.Helper()
	for _, pod := range u.memberPods(u.t, sampleCluster) {
		if got := pod.Status.ContainerStatuses[0]; pod.Spec.Containers[0].Image != image ||
			!got.Ready || got.RestartCount != 0 {
			u.t.Fatalf("the status says AllGood with version %s, but %s has %+v; want %s, ready and never restarted",
				status.CurrentVersion, pod.Name, got, image)
		}
	}
	if status.Store == nil || status.Store.FeatureLevel != int64(u.from.Level) {
		u.t.Fatalf("with %s, the store is %+v, want feature level %d", image, status.Store, u.from.Level)
	}
}

func (u *installation) commit(greeting string) {
	u.greetings = append(u.greetings, greeting)
	u.applyAll(u.sampleFrom(u.source, "configset.yaml", "hello", greeting))
}

func (u *installation) change(greeting string) {
	u.t.Helper()
	u.commit(greeting)
	u.awaitDelivery("true greeting: " + greeting)
}

// awaitDelivery waits until the last greeting has reached all applications. readers is as for awaitPods.
func (u *installation) awaitDelivery(readers ...string) {
	u.t.Helper()
	greeting := u.greetings[len(u.greetings)-1]
	u.awaitPods("reader", readers...)
	u.awaitPods("app", "true "+greeting+` {"size": 8}`)
	u.awaitField("configmap/reader-fallback", ".data", greeting)
	u.awaitOutput("runner", "started with "+greeting)
	u.expectOneStartPerGreeting()
}

// expectOneStartPerGreeting waits for Ready resources, and checks that only a change ever
// restarted the exported Deployment or the agent's program.
func (u *installation) expectOneStartPerGreeting() {
	u.t.Helper()
	u.ctl("wait", "--for=condition=Ready", "--timeout=100s", "raftcluster/cfg",
		"configset/app", "configexport/app", "configexport/reader-fallback")
	if got := u.ctl("get", "deployment/app",
		"--output=jsonpath={.metadata.generation}"); got != fmt.Sprint(len(u.greetings)) {
		u.t.Errorf("the Deployment has generation %s after the greetings %q", got, u.greetings)
	}
	var starts []string
	for _, match := range regexp.MustCompile(`started with (\w+)`).FindAllStringSubmatch(u.ctl("logs", "runner"), -1) {
		starts = append(starts, match[1])
	}
	if !slices.Equal(starts, u.greetings) {
		u.t.Errorf("the agent's program started with %q, want %q", starts, u.greetings)
	}
}

// applications describes the applications' pods, containers, pod templates and exported ConfigMaps.
func (u *installation) applications() string {
	var pods corev1.PodList
	u.must(u.client.List(u.t.Context(), &pods, client.InNamespace(u.namespace)))
	var text strings.Builder
	for _, pod := range pods.Items {
		if !slices.Contains([]string{"app", "reader", "runner", "staged", "exported"}, pod.Labels["app.kubernetes.io/name"]) {
			continue
		}
		for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			fmt.Fprintf(&text, "%s %s: %s %s, %d restarts, running %v\n",
				pod.Name, pod.UID, c.Name, c.ContainerID, c.RestartCount, c.State.Running != nil)
		}
	}
	return text.String() + u.ctl("get", "deployment/app", "deployment/reader",
		"configmap/app", "configmap/reader-fallback",
		`--output=jsonpath={range .items[*]}{.kind} {.metadata.name} {.metadata.uid}: {.spec.template}{.data}{"\n"}{end}`)
}

func (u *installation) expectUndisturbed(step, before string) {
	u.t.Helper()
	u.expectOneStartPerGreeting()
	if after := u.applications(); after != before {
		u.t.Errorf("%s changed the applications from\n%s\nto\n%s", step, before, after)
	}
}

// rollOut moves the reader to new agents on a channel, and rolls a greeting out to them.
func (u *installation) rollOut(greeting string) {
	u.t.Helper()
	channel, _, _ := strings.Cut(u.configSample("configchannel.yaml", `"10%", "50%", `, "", "bake: 5m", "bake: 5s"),
		"\n  checks:")
	u.applyAll(channel)
	u.awaitChannel(v1.ReasonSynced, fmt.Sprint(len(u.greetings)))
	u.applyAll(u.configSample("agent.yaml", "- --prefix=app/", "- --prefix=app/\n        - --channel=live",
		"{prefix: app/}", "{prefix: app/, channel: live}", "  selector:", "  replicas: 2\n  selector:"))
	stable := "true greeting: " + u.greetings[len(u.greetings)-1]
	u.ctl("rollout", "status", "deployment/reader")
	u.awaitPods("reader", stable, stable)

	began, candidate := time.Now(), "true greeting: "+greeting
	u.commit(greeting)
	u.awaitChannel(v1.ReasonSynced, fmt.Sprint(len(u.greetings)))
	u.recordMeasurement("  commit -> rolled out, in two steps of 5 s", time.Since(began))
	u.awaitDelivery(candidate, candidate)
}
