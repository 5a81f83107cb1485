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
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// upgradeRows come first, because they need a Kubernetes without the CRDs. They leave it so.
var upgradeRows = []row{{
	name: "upgrade from the last release", tier: tier.Release, needs: aWriter | nodeControl,
	run:      (*suite).upgradeDuringRollout,
	expected: "No application restarts. A running rollout completes with old and new agents and an export. No read or write fails.",
}, {
	name: "go back to the last release", tier: tier.Release, needs: aWriter | nodeControl,
	run:      (*suite).goBackAfterOpenBake,
	expected: "An open bake ends after the upgrade. `helm rollback` restarts no application, and declared rules stay in force. No read or write fails.",
}, {
	name: "upgrade open clusters from the last release", tier: tier.Release, needs: aWriter | nodeControl,
	run:      (*suite).upgradeOpenClusters,
	expected: "They stay open, say so, and can go back, also with a pinned image. No read, write or delivery fails.",
}, {
	name: "upgrade rules from the last release", tier: tier.Release, needs: nodeControl, run: (*suite).upgradeAccessRules,
}}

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

func (u *installation) oldImage() string { return "conclave:" + u.from.Version }

// goBack rolls an upgraded chart back under load.
func (u *installation) goBack() {
	s, t := u.suite, u.t
	u.change("howdy") // The old operator will find a status and annotations that the new one wrote.
	before := u.applications()
	w := u.startWriter(t, "while-going-back", "", "--attempts=2")
	w.mark(t, "asked")

	began := time.Now()
	u.helm("rollback", release, "1")
	u.awaitImage(sampleCluster, u.oldImage(), v1.ReasonAllGood)
	s.recordReadyTime("helm rollback -> AllGood with the old version", began)
	w.mark(t, "rolled back")
	w.awaitWrites(t, enoughWrites)
	u.expectMembers(u.connect(), u.oldImage())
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
func (s *suite) upgradeDuringRollout(t *testing.T) {
	u := s.installRelease(t)
	channel, _, _ := strings.Cut(u.sampleFrom(u.source, "configchannel.yaml", `"1", "10%", "50%"`,
		`"75%"`, "bake: 5m", "bake: 1h"), "\n  checks:")
	u.applyAll(channel)
	u.awaitChannel(v1.ReasonSynced, "2")
	u.applyAll(u.stagedPods("old", u.from.Version, 2), u.stagedPods("new", "e2e", 2), u.stagedExport(u.source))
	u.awaitStarts("welcome", "welcome", "welcome", "welcome")
	u.awaitPods("exported", `true welcome {"size": 8}`)
	u.awaitReaders(4)
	u.change("howdy")
	midway := []string{"welcome", "welcome howdy", "welcome howdy", "welcome howdy"}
	u.awaitStarts(midway...)
	u.awaitField("configchannel/live", ".status.conditions", "the bake to end")
	rollout := u.ctl("get", "configchannel/live", "--output=jsonpath={.status.rollout.id}")

	w := u.upgradeUnderLoad()
	u.expect(0, u.adminToken, "GET /v1/channels/"+u.namespace+"/live", "", "200",
		`"id":`+rollout+",", `"state":"running"`, `"step":1`)
	u.awaitStarts(midway...)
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
	s.expectNoFailedRequest(t, "upgrade from "+u.from.Version, w.stop(t))
}

// installRelease starts the last release with its applications, and delivers one change.
func (s *suite) installRelease(t *testing.T) *installation {
	u := s.prepareRelease(t)
	u.install()
	u.change("welcome") // The Deployment now has a restart annotation of the release.
	return u
}

// prepareRelease finds the last release's chart, and empties the Kubernetes when the test ends.
func (s *suite) prepareRelease(t *testing.T) *installation {
	from := releases.UpgradeBase()
	u := &installation{
		fixture: &fixture{suite: s, t: t, namespace: testNamespace, keys: []string{newKey()}},
		from:    from,
		source:  from.Source(t),
	}
	u.chart = fmt.Sprintf("%s/conclave-%s.tgz", os.Getenv(variableRelease), from.Version)
	if _, err := os.Stat(u.chart); err != nil {
		tier.Missing(t, "needs %s; test/e2e/kube.sh provides it: %v", variableRelease, err)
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

// upgradeUnderLoad follows the upgrade steps of the changelog and docs/operate/upgrade.md.
func (u *installation) upgradeUnderLoad() *writerPod {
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
		"age1...", u.backupKey.Recipient().String(),
		`s3: {endpoint: "https://s3.example.com", bucket: backups, prefix: cfg, secretName: cfg-s3}`, "claimName: backups"),
		"\n---")
	u.applyAll(backupPVC, secretManifest("cfg-keys", "keys: "+u.keys[0]), cluster)
	u.expectMembers(u.connect(), u.oldImage())
	u.put("/v1/access/"+writerNamespace, `{"rules": [{"who": ["anonymous"], "may": ["read", "write"], "keys": [""]}]}`)
	u.put("/v1/access/"+u.namespace,
		`{"rules": [{"who": ["serviceaccount:`+u.namespace+`/reader"], "may": ["read"], "keys": ["app/"]}]}`)
	u.commit("hello")
	u.ctl("wait", "--for=condition=Ready", "--timeout=100s", "configset/app")
	u.applyAll(u.sampleFrom(u.source, "configexport.yaml"),
		u.sampleFrom(u.source, "agent.yaml", "conclave:dev", u.oldImage()),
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
	names := []string{"app", "reader", "runner", "staged", "exported", "cart"}
	for _, pod := range pods.Items {
		if !slices.Contains(names, pod.Labels["app.kubernetes.io/name"]) {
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
