package kube

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// configRows use the samples of ConfigSet, ConfigExport and the agent, with access enforced.
var configRows = []row{
	{
		name:  "deliver a ConfigSet to pods",
		tier:  tier.Long,
		needs: anOperator | nodeControl,
		run:   (*suite).deliverConfigSet,
	},
	{name: "deliver files from kustomize", tier: tier.CI, needs: anOperator, run: (*suite).deliverFiles},
	{name: "undo a bad release", tier: tier.Long, needs: anOperator | nodeControl, run: (*suite).undoBadRelease},
	{
		name:  "deliver through drains and a total loss",
		tier:  tier.Long,
		needs: anOperator | nodeControl,
		run:   (*suite).deliverThroughLosses,
	},
	{
		name:  "roll out in a changing fleet",
		tier:  tier.Release,
		needs: anOperator | nodeControl,
		run:   (*suite).rollOutInChangingFleets,
	},
}

// newConfigFixture starts the production sample's cluster, without backups, and applies configset.yaml.
func (s *suite) newConfigFixture(t *testing.T, name string, members int) *fixture {
	p := s.newFixture(t, name)
	cluster, _, _ := strings.Cut(p.configSample("production.yaml", "replicas: 3", fmt.Sprint("replicas: ", members)),
		"\n  backup:")
	p.create(cluster, p.configSample("configset.yaml"))
	p.connect()
	p.put("/v1/access/"+p.namespace,
		`{"rules": [{"who": ["serviceaccount:`+p.namespace+`/reader"], "may": ["read"], "keys": ["app/"]}]}`)
	p.awaitField("configset/app", ".status.conditions", "Synced")
	return p
}

func (p *fixture) configSample(name string, edits ...string) string {
	return p.sampleFrom("../../..", name, edits...)
}

// sampleFrom returns a sample of a source tree, for this namespace and the test's images.
func (p *fixture) sampleFrom(tree, name string, edits ...string) string {
	text, err := os.ReadFile(tree + "/config/samples/" + name)
	p.must(err)
	return strings.NewReplacer("shop", p.namespace, "curlimages/curl:8.17.0",
		"conclave-curl:e2e", "conclave:dev", p.image).
		Replace(p.edit(string(text), edits...))
}

func (p *fixture) awaitField(object, path, want string) {
	p.t.Helper()
	p.await(p.t, object+path+" to contain "+want, commandTimeout, func(ctx context.Context) (bool, any) {
		time.Sleep(5 * pollInterval)
		got, err := p.try(ctx, "", "kubectl", "--namespace", p.namespace, "get", object, "--output=jsonpath={"+path+"}")
		return strings.Contains(got, want), fmt.Sprint(got, err)
	})
}

// awaitPods waits until a Deployment's pods, as "READY LAST-LINE", are the sorted list want.
func (p *fixture) awaitPods(deployment string, want ...string) {
	p.t.Helper()
	p.await(p.t, fmt.Sprintf("pods of %s to be %q", deployment, want),
		commandTimeout, func(ctx context.Context) (bool, any) {
			time.Sleep(10 * pollInterval)
			var pods corev1.PodList
			if err := p.client.List(ctx, &pods, client.InNamespace(p.namespace),
				client.MatchingLabels{"app.kubernetes.io/name": deployment}); err != nil {
				return false, err
			}
			var got []string
			for _, pod := range pods.Items {
				log, _ := p.clientset.CoreV1().Pods(p.namespace).GetLogs(pod.Name,
					&corev1.PodLogOptions{Container: "app", TailLines: new(int64(10))}).DoRaw(ctx)
				ready := slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.Ready })
				got = append(got, fmt.Sprint(ready, " ", lastProgramLine(string(log))))
			}
			slices.Sort(got)
			return slices.Equal(got, want), got
		})
}

// lastProgramLine skips the log lines of an agent that runs the program. The two write in any order.
func lastProgramLine(log string) string {
	for _, line := range slices.Backward(strings.Split(strings.TrimSpace(log), "\n")) {
		if !strings.HasPrefix(line, "time=") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// keepApplying applies a manifest every 2 s, as a GitOps tool would. stop applies it once more.
func (p *fixture) keepApplying(manifest string) (stop func()) {
	apply := func() {
		if _, err := p.try(context.WithoutCancel(p.t.Context()), manifest, "kubectl", "--namespace", p.namespace,
			"apply", "--server-side", "--force-conflicts", "--field-manager=git", "--filename=-"); err != nil {
			p.t.Error(err)
		}
	}
	ctx, cancel := context.WithCancel(p.t.Context())
	var applying sync.WaitGroup
	applying.Go(func() {
		for apply(); ctx.Err() == nil; apply() {
			time.Sleep(2 * time.Second)
		}
	})
	p.t.Cleanup(applying.Wait)
	return func() {
		cancel()
		applying.Wait()
		apply()
	}
}

func (s *suite) allowRestarts(t *testing.T) {
	s.run(t, "helm", "upgrade", release, cmp.Or(os.Getenv(variableChart), "../../../charts/conclave"),
		"--namespace", operatorNamespace,
		"--reuse-values", "--set", "rbac.restartWorkloads=true", "--wait", "--timeout", "100s")
}

func (s *suite) deliverConfigSet(t *testing.T) {
	s.allowRestarts(t)
	p := s.newConfigFixture(t, "config", 3)
	p.put("/v1/schemas/"+p.namespace+"/app/db-", `{"properties": {"size": {"maximum": 64}}}`)
	stop := p.keepApplying(p.configSample("configexport.yaml"))
	p.create(p.configSample("agent.yaml"))
	podsHave := func(greeting string) {
		t.Helper()
		p.awaitPods("app", "true "+greeting+` {"size": 8}`)
		p.awaitPods("reader", "true greeting: "+greeting)
	}
	podsHave("hello")
	good := p.configSample("configset.yaml", "hello", "welcome")
	p.create(good)
	podsHave("welcome")

	p.create(p.configSample("configset.yaml", "hello", "broken", "8}", "800}"))
	p.awaitField("configset/app", ".status.conditions", "SchemaViolation")
	stop()
	podsHave("welcome")
	if got := p.ctl("get", "deployment/app", "--output=jsonpath={.metadata.generation}"); got != "2" {
		t.Errorf("the Deployment has generation %s, want 2 after one restart", got)
	}

	p.create(good)
	p.awaitField("configset/app", ".status.conditions", "Synced")
	key := "/v1/kv/" + p.namespace + "/app/greeting"
	p.put(key, `"manual"`)
	p.awaitField("events", ".items[*].reason", "DriftCorrected")
	p.expect(0, p.adminToken, "GET "+key+"?meta=1", "", "200", "welcome", "configset:"+p.namespace+"/app")
	p.awaitField("configmap/app", ".data", "welcome")
	p.awaitField("configmap/reader-fallback", ".data", "welcome")

	p.patch(`{"reconcilePolicy": "Paused"}`)
	p.awaitReason("Paused", "PausedBySpec", "")
	p.ctl("scale", "statefulset/cfg", "--replicas=0")
	p.ctl("delete", "pods", "--selector=conclave.dev/cluster=cfg", "--grace-period=1", "--ignore-not-found")
	p.awaitField("configexport/app", ".status.conditions", "StoreUnavailable")
	p.ctl("delete", "pods", "--all")
	podsHave("welcome")
	t.Log(p.ctl("get", "conclave,pods"), p.ctl("logs", "deployment/reader", "--container=agent"))
}

func (s *suite) undoBadRelease(t *testing.T) {
	p := s.newConfigFixture(t, "release", 1)
	p.put("/v1/releases/"+p.namespace+"/v1", `{"prefix": "app/"}`)
	p.create(p.configSample("configset.yaml", "hello", "broken"))
	p.awaitField("configset/app", ".status.appliedGeneration", "2")
	p.put("/v1/releases/"+p.namespace+"/v2", `{"prefix": "app/"}`)
	deploy := func(name string) {
		const probe = `readinessProbe: {periodSeconds: 2, timeoutSeconds: 10, exec: {command: [sh, -c, 'case $(cat /config/app.yaml) in *broken*) exit 1; esac']}}`
		p.create(p.configSample("agent.yaml", "- --prefix=app/", "- --prefix=app/\n        - --release="+name,
			"{prefix: app/}", "{prefix: app/, release: v1}",
			"  selector:", "  replicas: 2\n  selector:", "- name: app\n", "- name: app\n        "+probe+"\n"))
	}
	const good, bad = "true greeting: hello", "false greeting: broken"
	deploy("v1")
	p.awaitPods("reader", good, good)
	deploy("v2")
	p.awaitPods("reader", bad, good, good)
	p.awaitField("events", ".items[*].message", "Readiness probe failed")
	p.awaitPods("reader", bad, good, good)

	p.ctl("rollout", "undo", "deployment/reader")
	p.awaitPods("reader", good, good)
	// New pods get the old values too, although the current keys are still bad.
	p.ctl("delete", "pods", "--selector=app.kubernetes.io/name=reader")
	p.awaitPods("reader", good, good)
}
