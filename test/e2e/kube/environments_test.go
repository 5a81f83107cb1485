package kube

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/commits"
)

// newServiceFixture returns a namespace with its own store.
func (s *suite) newServiceFixture(t *testing.T, name string) *explainFixture {
	e := &explainFixture{s.newHelmFixture(t, name, "", 4), t.TempDir()}
	e.store = e.namespace
	e.create(openSample(1, allNamespaces))
	e.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	return e
}

// printingDeployment mounts the ConfigMap of its own name. At its start, it logs each line after its file's name.
func printingDeployment(name string) string {
	return fmt.Sprintf(`apiVersion: apps/v1
kind: Deployment
metadata: {name: %s}
spec:
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: config, configMap: {name: %[1]s}}]
      containers:
      - name: app
        image: conclave-curl:e2e
        command: [sh, -c, 'cd /config; for f in *; do while read -r line; do echo "$f $line"; done <$f; done; sleep 3600']
        volumeMounts: [{name: config, mountPath: /config}]
        %s`, name, webSecurity)
}

// expectPrinted compares the sorted log of a printingDeployment's only pod with some lines.
func (e *explainFixture) expectPrinted(name, want string) {
	e.t.Helper()
	pods := e.pods(func(pod *corev1.Pod, live bool) bool { return live && pod.Labels["app"] == name && !isTrialPod(pod) })
	if len(pods) != 1 {
		e.t.Fatalf("Deployment %s has %d pods, want 1", name, len(pods))
	}
	lines := strings.Split(strings.TrimSpace(e.ctl("logs", pods[0].Name)), "\n")
	slices.Sort(lines)
	if got := strings.Join(lines, "\n"); got != want {
		e.t.Fatalf("Deployment %s runs\n%s\nwant\n%s", name, got, want)
	}
}

// revertRandomCommits deploys three of the histories that internal/controller/configsync gives to simulated kubelets.
func (s *suite) revertRandomCommits(t *testing.T) {
	s.allowRestarts(t)
	store := s.newServiceFixture(t, "commits").namespace
	var running sync.WaitGroup
	for seed := range uint64(3) {
		running.Go(func() {
			t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
				e := &explainFixture{s.newHelmFixture(t, fmt.Sprint("commits", seed), store, 4), t.TempDir()}
				e.deployHistory(commits.History(seed, 4))
			})
		})
	}
	running.Wait()
}

func (e *explainFixture) deployHistory(history []commits.Commit) {
	for _, commit := range history {
		e.t.Log(commit.Subject)
		manifests := []string{e.resource("ConfigSet", "web", commit.Spec("web", `steps: ["1", "100%"], bake: 2s`))}
		for _, name := range commit.Environments {
			manifests = append(manifests, printingDeployment("web-"+name))
		}
		e.must(os.WriteFile(filepath.Join(e.dir, "web.yaml"), []byte(strings.Join(manifests, "\n---\n")), 0o600))
		e.expect(`conclave check $NS web.yaml -n `+e.store+` --cluster cfg --timeout 1m
			kubectl apply -f web.yaml --prune --all --prune-allowlist=apps/v1/Deployment
			conclave wait configset/web -n $NS --timeout 6m`, 0, " the keys.")
		for _, name := range commit.Environments {
			// The verdict doesn't wait for a Deployment that arrives after the export has looked for it.
			e.ctl("rollout", "status", "deployment/web-"+name, "--timeout=2m")
			e.expectPrinted("web-"+name, commit.Want(name))
		}
	}
}

// followGitPage runs the page "Keep keys in git", first with kustomize and then with its chart.
func (s *suite) followGitPage(t *testing.T) {
	const page = "docs/use/git.md"
	const inProd = "app.yaml db:\napp.yaml host: db.prod\napp.yaml pool: 16"
	s.allowRestarts(t)
	e := s.newServiceFixture(t, "git-page")
	run := func(prefix, want string) {
		t.Helper()
		e.expect(strings.ReplaceAll(shellBlock(t, page, prefix), "--timeout 30m", "-n $NS --timeout 6m"), 0, want)
	}
	text, err := os.ReadFile(filepath.Join(checkout, page))
	e.must(err)
	for _, file := range regexp.MustCompile("(?s)```yaml\n# (\\S+)\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		path := filepath.Join(e.dir, file[1])
		e.must(os.MkdirAll(filepath.Dir(path), 0o700))
		e.must(os.WriteFile(path, []byte(strings.ReplaceAll(file[2], "30s", "2s")), 0o600))
	}
	run("mkdir -p config", "")
	e.create(printingDeployment("app-staging"), printingDeployment("app-prod"))
	run("kubectl apply -k config", "db:\n  host: db.prod\n  pool: 8")
	run("echo 'db: {host: localhost, pool: 16}'", `["app-prod" "app-staging"] have the keys.`)
	e.expectPrinted("app-prod", inProd)
	e.expect("conclave explain deployment/app-prod -n $NS --timeout 1m", 0, "app/base/app.yaml")

	// The garbage collector deletes the children, and they their channels.
	e.expect("kubectl delete -k config; kubectl wait --for=delete configchannel/app-prod configchannel/app-staging --timeout=3m", 0, "")
	e.until("no channel of the ConfigSet", func() (bool, any) {
		channels := e.expect("store channel list $NS", 0, "")
		return !strings.Contains(channels, "app-"), channels
	})
	const deploy = "helm upgrade --install app chart -n $NS --wait --timeout 6m"
	e.expect(`echo '{apiVersion: v2, name: app, version: 1.0.0}' > chart/Chart.yaml
		mkdir chart/config; cp -R config/base config/prod chart/config; `+deploy, 0, "")
	e.expectPrinted("app-staging", "app.yaml db: {host: localhost, pool: 16}")
	e.expect("mv chart/config/prod chart/config/production; "+deploy, 1, "production/app.yaml")
	e.expectPrinted("app-prod", inProd)
}
