package kube

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	conclave "github.com/conclave-dev/conclave/pkg/client"
)

// afterEffect is how long the test goes on watching, to see whether requests still fail.
const afterEffect = 20 * time.Second

// comparisonFixture applies one change with one tool, and records the effect.
type comparisonFixture struct {
	*webFixture
	storeFixture *fixture
	change       comparedChange
	tool         deployTool
	// database is the address of the server that checks passwords, if the change rotates.
	database string
	// earlier is the ID of the last rollout before the change.
	earlier uint64

	began time.Time
	got   effect
	// failed counts the failed requests since the change. The client reported the last one at lastFailure.
	failed      int
	lastFailure time.Time
}

func (c *comparisonFixture) runChange() {
	c.start()
	c.began = time.Now()
	c.create(c.manifests(c.change.mode, "new")...)
	if c.change.rotates {
		c.setPassword("new")
	}
	c.watchChange()

	want := c.change.want[c.tool]
	if want.failures == failByChance {
		want.failures = c.got.failures
	}
	if c.got != want {
		c.t.Errorf("the effect is %+v, want %+v", c.got, want)
	}
}

// start runs the Deployment and its client, and waits until they are steady.
func (c *comparisonFixture) start() {
	mode := "good"
	if c.change.rotates {
		mode = c.change.mode
		c.create(helperPod("database", "old"))
		c.until("the database's address", func() (bool, any) {
			status := c.pod(c.t, c.namespace, "database").Status
			c.database = status.PodIP
			return c.database != "", status.Phase
		})
		c.setPassword("old")
	}
	c.adminToken, c.ca, c.members = c.storeFixture.adminToken, c.storeFixture.ca, c.storeFixture.members
	if c.tool == byConclave && c.change.rotates {
		c.put("/v1/access/"+c.namespace, `{"sensitive": ["app/web/password"]}`)
	}
	c.serve(mode, comparedPods, c.manifests(mode, "old")...)
	if c.tool == byConclave {
		c.awaitExport("web", v1.ReasonSynced)
		c.earlier = c.lastRollout().ID
	}
	c.ctl("rollout", "status", "deployment/web") // With minReadySeconds, ready pods aren't available yet.
	if c.change.channel == errorsCheck {
		c.listTargets()
	}
	time.Sleep(10 * time.Second)
	c.recordBaseline()
	c.counted = c.results()
}

func (c *comparisonFixture) setPassword(password string) {
	c.await(c.t, "the database to take the password", settleTimeout, func(context.Context) (bool, any) {
		answer := c.fetch("http://" + c.database + ":8080/rotate/" + password)
		return answer == "rotated", answer
	})
}

// manifests returns all that a team with this tool applies. Only a change that rotates uses the password.
func (c *comparisonFixture) manifests(mode, password string) []string {
	spec := ""
	if c.tool == byMinReady {
		spec = "minReadySeconds: 60"
	}
	workload := webWorkload("Deployment", "web", comparedPods, spec)
	config := "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {MODE: " + mode + "}"
	if c.change.rotates {
		workload = c.edit(workload, "configMapRef", "secretRef", "envFrom:",
			"env: [{name: DATABASE, value: '"+c.database+"'}]\n        envFrom:")
		config = secretManifest("web", "MODE: "+mode+", PASSWORD: "+password)
	}
	hash := fmt.Sprintf("%.5x", sha256.Sum256([]byte(config)))
	switch c.tool {
	case byChecksum, byMinReady:
		workload = c.edit(workload, "metadata: {labels:", "metadata: {annotations: {checksum/config: '"+hash+"'}, labels:")
	case byHashedName:
		config = c.edit(config, "{name: web}", "{name: web-"+hash+"}")
		workload = c.edit(workload, "Ref: {name: web}", "Ref: {name: web-"+hash+"}")
	case byReloader:
		workload = c.edit(workload, "metadata: {name: web}",
			"metadata: {name: web, annotations: {reloader.stakater.com/auto: 'true'}}")
	case byConclave:
		return append(c.conclaveResources(mode, password), workload)
	}
	return []string{config, workload}
}

func (c *comparisonFixture) conclaveResources(mode, password string) []string {
	channel := c.channel(c.change.channel)
	if !c.change.rotates {
		return []string{c.keys("web/mode: " + mode), channel, c.export("Deployment", "web", "")}
	}
	return []string{
		c.edit(secretManifest("login", "password: "+password), "login}", "login, labels: {conclave.dev/import: 'true'}}"),
		c.resource("ConfigSet", "app",
			"prefix: app/, data: {web/mode: "+mode+"}, secretData: {web/password: {name: login, key: password}}"),
		channel,
		c.export("Deployment", "web", "target: Secret"),
	}
}

// watchChange records the change's effect and measurements. It doesn't compare the effect, so an unexpected
// effect is measured too.
func (c *comparisonFixture) watchChange() {
	switch {
	case c.change.drains:
		c.watchFor(c.change.window / 2)
		c.note("%d pods are ready before the drain", len(c.pods(isServing)))
		c.deletePods(2)
		c.watchFor(c.change.window / 2)
		c.got.readyAfterDrain = len(c.pods(isServing))
	case c.change.window > 0:
		c.watchFor(c.change.window)
	default:
		for !c.hadEffect() && time.Since(c.began) < exportTimeout {
			c.watchFor(time.Second)
		}
		c.watchFor(afterEffect)
	}
	switch {
	case c.failed == 0:
		c.got.failures = failNever
	case time.Since(c.lastFailure) < afterEffect/4:
		c.got.failures = failToTheEnd
	default:
		c.got.failures = failForAWhile
		c.note("the last request failed after %.0f s", c.lastFailure.Sub(c.began).Seconds())
	}
	c.note("after %.0f s: %+v", time.Since(c.began).Seconds(), c.got)
}

// hadEffect reports whether the change was withdrawn, or has arrived and caused its crashes.
func (c *comparisonFixture) hadEffect() bool {
	if c.got.verdict == conclave.RolloutWithdrawn {
		return true
	}
	rolloutRuns := c.tool == byConclave && c.got.verdict == ""
	return !rolloutRuns && c.got.arrived && c.got.crashed >= c.change.want[c.tool].crashed
}

func (c *comparisonFixture) watchFor(duration time.Duration) {
	end := time.Now().Add(duration)
	for time.Now().Before(end) {
		time.Sleep(time.Second)
		c.recordPods()
		c.recordFailures()
		if c.tool == byConclave && c.got.verdict == "" {
			c.recordVerdict()
		}
	}
}

func (c *comparisonFixture) recordPods() {
	replaced := c.pods(func(pod *corev1.Pod, live bool) bool { return isServing(pod, live) && !c.before[pod.UID] })
	oldPodServes := len(c.pods(isServing)) > len(replaced)
	if !c.got.arrived && len(replaced) == comparedPods && !oldPodServes {
		c.got.arrived = true
		c.note("all pods have it after %.0f s", time.Since(c.began).Seconds())
	}
	c.got.crashed = len(c.pods(func(pod *corev1.Pod, _ bool) bool { return !isTrialPod(pod) && hasRestarted(pod) }))
}

func (c *comparisonFixture) recordFailures() {
	_, failed, _ := c.requests()
	if failed > c.failed {
		c.failed = failed
		c.lastFailure = time.Now()
	}
}

func (c *comparisonFixture) recordVerdict() {
	r := c.lastRollout()
	if r.ID > c.earlier && r.State != conclave.RolloutRunning {
		c.got.verdict = r.State
		c.note("%s after %.0f s: %s", r.State, r.Ended.Sub(c.began).Seconds(), r.Reason)
	}
}

// lastRollout returns the channel's last rollout, read as the admin, or the zero value if the member reports
// none.
func (c *comparisonFixture) lastRollout() conclave.Rollout {
	var channel struct{ Rollout conclave.Rollout }
	reply := c.request(0, c.adminToken, "GET /v1/channels/"+c.namespace+"/live", "")
	if body, ok := strings.CutPrefix(reply, "200 "); ok {
		c.must(json.Unmarshal([]byte(body), &channel))
	}
	return channel.Rollout
}

// isServing reports whether a pod is one of the Deployment's ready pods.
func isServing(pod *corev1.Pod, live bool) bool {
	return live && !isTrialPod(pod) && podReady(pod)
}

func hasRestarted(pod *corev1.Pod) bool {
	return len(pod.Status.ContainerStatuses) > 0 && pod.Status.ContainerStatuses[0].RestartCount > 0
}
