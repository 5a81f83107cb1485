package kube

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var explainRows = []row{
	{name: "explain what pods run", tier: tier.Long, needs: anOperator | nodeControl, run: (*suite).explainPods},
	{name: "explain agrees with kubelets", tier: tier.Long, needs: anOperator | nodeControl, run: (*suite).explainShapes},
}

// explainFixture is a namespace whose Deployment web runs testdata/web, which answers with its variable MODE.
type explainFixture struct {
	*helmFixture
	// dir is the folder in which the user's commands run.
	dir string
}

// explanation is the JSON output of conclave explain.
type explanation struct {
	Sections []struct {
		Pods   []string
		Role   string
		Fields []explainedField
	}
}

type explainedField struct {
	Name, Value, Was, Key string
	Overrides             []struct{ Key, Value string }
	Change                struct{ Reason string }
	Imported              *explainedField
}

// explainPods compares conclave explain with the pods' own answers, in a store that enforces access rules.
func (s *suite) explainPods(t *testing.T) {
	tier.Program(t, "git", "Debian: git")
	s.allowRestarts(t)
	s.loadWeb(t)
	store := s.newFixture(t, "explain")
	store.create(raftCluster(sampleCluster, "replicas: 1, access: {mode: Enforced}, configFrom: {namespaces: ['*']}"))
	store.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	run := func(name string, scenario func(*explainFixture)) {
		t.Run(name, func(t *testing.T) {
			scenario(&explainFixture{s.newHelmFixture(t, "explain-"+name, store.namespace, 4), t.TempDir()})
		})
	}
	var running sync.WaitGroup
	for name, scenario := range map[string]func(*explainFixture){
		"git": (*explainFixture).followCommits, "helm": (*explainFixture).followHelm,
		"import": (*explainFixture).followImport, "edit": (*explainFixture).editAndDelete,
	} {
		running.Go(func() { run(name, scenario) })
	}
	running.Wait()
	run("errors", (*explainFixture).makeMistakes) // It prunes the history of the whole store.
}

// shell runs commands as a user would. In them, store is conclave as the admin, and $NS is the namespace.
func (e *explainFixture) shell(commands string) (stdout, stderr string, status int) {
	prelude := fmt.Sprintf(`store() { conclave -n %s --timeout 1m "$@"; }
		kubectl() { command kubectl -n "$NS" "$@"; }
		git() { command git -c user.name='Ann Lee' -c user.email=ann@example.com "$@"; }
		`, e.store)
	cmd := exec.CommandContext(e.t.Context(), "sh", "-ec", prelude+commands)
	cmd.Dir = e.dir
	cmd.Env = append(os.Environ(), "NS="+e.namespace, "PATH="+e.bin+":"+os.Getenv("PATH"), "HELM_DATA_HOME="+e.home)
	var messages strings.Builder
	cmd.Stderr = &messages
	out, _ := cmd.Output()
	return string(out), messages.String(), cmd.ProcessState.ExitCode()
}

// expect runs commands, and checks their exit status and a part of what they print.
func (e *explainFixture) expect(commands string, wantStatus int, want string) string {
	e.t.Helper()
	stdout, stderr, status := e.shell(commands)
	e.t.Logf("%s\nprints:\n%s%s", commands, stdout, stderr)
	if status != wantStatus || !strings.Contains(stdout+stderr, want) {
		e.t.Fatalf("%s: got status %d, want %d and %q", commands, status, wantStatus, want)
	}
	return stdout
}

const explainWeb = "conclave explain deployment/web -n $NS --timeout 1m"

// awaitText waits until the text output has a part, and lacks another.
func (e *explainFixture) awaitText(want, unwanted string) {
	e.t.Helper()
	e.until(fmt.Sprintf("the explanation to have %q without %q", want, unwanted), func() (bool, any) {
		time.Sleep(3 * time.Second)
		stdout, stderr, _ := e.shell(explainWeb)
		return strings.Contains(stdout, want) && !strings.Contains(stdout, unwanted), stdout + stderr
	})
}

// awaitExplanation waits until the explanation gives exactly the wanted "MODE ROLE" for the ready pods. "trial" before
// it stands for a trial pod, which is otherwise only compared. It fails at once if an explanation contradicts a pod.
func (e *explainFixture) awaitExplanation(want ...string) (last explanation) {
	e.t.Helper()
	slices.Sort(want)
	wantsTrial := slices.ContainsFunc(want, func(one string) bool { return strings.HasPrefix(one, "trial ") })
	e.until(fmt.Sprintf("the explanation %q", want), func() (bool, any) {
		time.Sleep(time.Second)
		stdout, stderr, status := e.shell(explainWeb + " --output json")
		last = explanation{}
		if status != 0 || json.Unmarshal([]byte(stdout), &last) != nil {
			return false, stderr
		}
		got := map[string]bool{}
		for _, pod := range e.pods(func(pod *corev1.Pod, live bool) bool { return live && podReady(pod) }) {
			answer, host, _ := strings.Cut(e.fetch("http://"+pod.Status.PodIP+":8080/"), " ")
			mode, role := last.modeOf(pod.Name)
			switch {
			case host != pod.Name:
				return false, "no answer from " + pod.Name
			case mode != "unknown" && mode != answer:
				e.t.Fatalf("pod %s runs %q, and the explanation says %q: %s", pod.Name, answer, mode, stdout)
			case !isTrialPod(pod):
				got[strings.TrimSpace(mode+" "+role)] = true
			case wantsTrial:
				got["trial "+mode+" "+role] = true
			}
		}
		return slices.Equal(slices.Sorted(maps.Keys(got)), want), stdout
	})
	e.t.Logf("the pods confirm %q", want)
	return last
}

func (x explanation) modeOf(pod string) (mode, role string) {
	for _, section := range x.Sections {
		if at := slices.IndexFunc(section.Fields, isMode); at >= 0 && slices.Contains(section.Pods, pod) {
			return section.Fields[at].Value, section.Role
		}
	}
	return "unknown", ""
}

func isMode(f explainedField) bool { return f.Name == "MODE" && f.Value != "" }

// mode returns the field MODE of the newest section.
func (x explanation) mode() explainedField {
	fields := x.Sections[0].Fields
	return fields[slices.IndexFunc(fields, isMode)]
}

// pasteWayBack runs the commands that end the text output, after checking how they start.
func (e *explainFixture) pasteWayBack(want ...string) {
	e.t.Helper()
	_, wayBack, _ := strings.Cut(e.expect(explainWeb, 0, ""), "\nWay back\n")
	var commands []string
	for line := range strings.Lines(wayBack) {
		if strings.HasPrefix(line, "    ") {
			commands = append(commands, strings.TrimSpace(line))
		}
	}
	if !slices.EqualFunc(commands, want, strings.HasPrefix) {
		e.t.Fatalf("the way back is %q, want %q", commands, want)
	}
	e.expect(strings.Join(commands, "\n"), 0, "")
}

// awaitRest waits until all pods run the stable release, and the keys have nothing newer.
func (e *explainFixture) awaitRest(mode string) explanation {
	e.t.Helper()
	e.awaitText("MODE = "+mode, "NOT ARRIVED")
	return e.awaitExplanation(mode + " stable")
}

func (e *explainFixture) deployment(replicas int, spec string) string {
	return e.edit(webWorkload("Deployment", "web", replicas, spec), "periodSeconds: 5", "periodSeconds: 2",
		"automountServiceAccountToken: false", "terminationGracePeriodSeconds: 1")
}

// layeredService returns a channel with two layers, and an export of its file app.yaml.
func (e *explainFixture) layeredService() []string {
	return []string{
		e.resource("ConfigChannel", "live", `prefix: app/, layers: [app/base/, app/prod/], steps: ["1", "100%"], bake: 20s`),
		e.resource("ConfigExport", "web",
			"format: Env, source: {channel: live, keys: [app.yaml]}, restart: [{kind: Deployment, name: web}], rollout: {}"),
	}
}

func (e *explainFixture) followCommits() {
	recipe := shellBlock(e.t, "docs/use/git.md", "mkdir -p deploy")
	e.expect(`git init -q; mkdir config; echo '{mode: base, pool: 8}' > config/base.yaml`, 0, "")
	e.must(os.CopyFS(filepath.Join(e.dir, "config/conclave"), os.DirFS(checkout+"/config/kustomize")))
	for name, text := range map[string]string{
		"keys.yaml": e.resource("ConfigSet", "app",
			"prefix: app/, dataFrom: [{configMapName: base, prefix: base/}, {configMapName: prod, prefix: prod/}]"),
		"kustomization.yaml": "resources: [keys.yaml]\ncomponents: [conclave]\n" +
			"configMapGenerator: [{name: base, files: [app.yaml=base.yaml]}, {name: prod, files: [app.yaml=prod.yaml]}]",
	} {
		e.must(os.WriteFile(filepath.Join(e.dir, "config", name), []byte(text), 0o600))
	}
	commit := func(mode string) {
		const script = `echo 'mode: %s' > config/prod.yaml; git add config; git commit -qm 'Use "%[1]s": $it is #1'`
		e.expect(fmt.Sprintf(script, mode)+"\n"+recipe, 0, "")
	}
	commit("first")
	// minReadySeconds makes the update last long enough to be seen.
	e.create(append(e.layeredService(), e.deployment(2, "minReadySeconds: 15"))...)
	e.awaitRest("first")

	commit("second")
	e.awaitExplanation("first stable", "trial second candidate")
	e.awaitExplanation("first stable", "second candidate")
	e.expect(explainWeb, 0, "conclave rollout withdraw")
	mode := e.awaitRest("second").mode()
	hash := strings.TrimSpace(e.expect("git log -1 --format=%h", 0, ""))
	want := "commit " + hash + ` by Ann Lee: Use "second": $it is #1`
	if mode.Change.Reason != want || mode.Was != "first" {
		e.t.Errorf("MODE is %+v, want the reason %q and the old value first", mode, want)
	}

	e.pasteWayBack("conclave rollout undo", "git revert")
	e.awaitExplanation("first stable")
	e.expect(explainWeb, 0, "was undone")
	e.expect(recipe, 0, "")
	e.awaitRest("first")

	commit("crash")
	e.awaitText("was withdrawn", "unknown")
	e.awaitExplanation("first stable")
	e.pasteWayBack("git revert")
	e.expect(recipe, 0, "")
	e.awaitRest("first")
}

func (e *explainFixture) followHelm() {
	flags := e.postRenderer()
	e.must(e.upgrade("a: {MODE: first}", flags...))
	e.awaitRest("first")
	e.must(e.upgrade("a: {MODE: second}", flags...))
	e.awaitRest("second")
	e.pasteWayBack("conclave rollout undo", "helm rollback web 1 ")
	e.awaitRest("first")

	// The second ConfigMap changes the pod template, so its values come without a trial, and no undo reaches them.
	e.must(e.upgrade("a: {MODE: third}, b: {POOL: '8'}", flags...))
	e.awaitRest("third")
	e.pasteWayBack("helm rollback web 3 ")
	e.awaitRest("first")
}

func (e *explainFixture) followImport() {
	const share = "store put $NS platform/prod/app.yaml --value 'mode: %s' --reason 'share %[1]s'\n"
	const start = "store rollout start $NS platform --now"
	keys := func(override string) string {
		imports := "[{namespace: " + e.namespace + ", channel: platform, keys: [app.yaml], prefix: base/}]"
		return e.resource("ConfigSet", "app", "prefix: app/, imports: "+imports+", data: {prod/app.yaml: '"+override+"'}")
	}
	e.expect(fmt.Sprintf(share, "first")+"store channel set $NS platform --layer platform/prod/\n"+start, 0, "")
	e.create(append(e.layeredService(), keys("pool: 8"), e.deployment(1, ""))...)
	e.awaitRest("first")

	e.expect(fmt.Sprintf(share, "second")+start, 0, "")
	if from := e.awaitRest("second").mode().Imported; from == nil || from.Change.Reason != "share second" {
		e.t.Errorf("MODE is imported from %+v, want the source's change", from)
	}
	e.pasteWayBack("conclave rollout undo", "conclave revert")
	e.awaitExplanation("first stable")
	e.expect("store get $NS platform/prod/app.yaml\n"+start, 0, "mode: first")
	e.awaitRest("first")

	e.create(keys("mode: own"))
	mode := e.awaitRest("own").mode()
	e.expect(explainWeb, 0, "set by app/prod/app.yaml; overrides first of app/base/app.yaml")
	if mode.Imported != nil {
		e.t.Errorf("the override is imported from %+v, want no import", mode.Imported)
	}
}

func (e *explainFixture) editAndDelete() {
	const pause = `kubectl patch configexport web --type merge -p '{"spec": {"reconcilePolicy": "%s"}}'`
	const release = "store release create $NS v1 --prefix app/ --revision $(cat first)"
	e.expect("store put $NS app/mode --value first > first\n"+release, 0, "")
	// The export restarts nothing, so the pod keeps what it started with.
	e.create(e.resource("ConfigExport", "web", "format: Env, source: {prefix: app/, release: v1}"), e.deployment(1, ""))
	e.awaitExplanation("first")
	e.expect("store put $NS app/mode --value second; store release delete $NS v1", 0, "")
	e.awaitExplanation("first")
	e.expect(explainWeb+"\n"+release, 0, "pinned to release v1")

	e.expect(fmt.Sprintf(pause, "Paused"), 0, "")
	e.awaitExport("web", v1.ReasonSyncPaused)
	e.expect(`kubectl patch configmap web -p '{"data": {"MODE": "edited"}}'`, 0, "")
	e.awaitExplanation("unknown")
	e.expect("sleep 2; kubectl delete pod --selector app=web", 0, "")
	e.awaitExplanation("edited")
	e.expect(explainWeb, 0, "edited by hand")
	e.expect(fmt.Sprintf(pause, "Managed"), 0, "")
	e.awaitField("configmap/web", ".data.MODE", "first")
	e.awaitExplanation("unknown")
	e.expect(explainWeb, 0, "restart the pod")
}

func (e *explainFixture) makeMistakes() {
	e.expect(`store put $NS app/mode --value first
		store channel set $NS live --prefix app/; store rollout start $NS live`, 0, "")
	e.create(e.resource("ConfigExport", "web", "format: Env, source: {prefix: app/, channel: live}"), e.deployment(1, ""),
		helperPod("database", "secret"), "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: ann}")
	e.awaitRest("first")
	e.expect("conclave explain pod/database -n $NS", 1, "get configexports")
	e.expect("conclave explain deployment/wbe -n $NS", 3, "check its name")
	e.expect(explainWeb+" MOOD", 3, "omit it to list all fields")

	// Ann gets her rights one by one.
	e.expect(`kubectl config view --minify --flatten > ann
		kubectl --kubeconfig ann config set-credentials ann --token "$(kubectl create token ann)"
		command kubectl --kubeconfig ann config set-context --current --user ann`, 0, "")
	asAnn := explainWeb + " --kubeconfig ann --service-account $NS/ann"
	e.expect(asAnn, 7, "needs a Role with get on deployments")
	e.expect("kubectl create rolebinding view --clusterrole view --serviceaccount $NS:ann", 0, "")
	e.expect(asAnn, 7, "needs a Role with get on raftclusters")
	e.expect(fmt.Sprintf(`kubectl -n %s create rolebinding connect --clusterrole %s-connect --serviceaccount $NS:ann
		kubectl create role token --verb create --resource serviceaccounts/token
		kubectl create rolebinding token --role token --serviceaccount $NS:ann`, e.store, release), 0, "")
	if out := e.expect(asAnn, 7, "forbidden"); !strings.Contains(out, "MODE = first") {
		e.t.Errorf("without a rule, the output is %q, want the ConfigMap's value", out)
	}
	e.expect(`echo '{"rules": [{"who": ["serviceaccount:'$NS'/ann"], "may": ["read"], "keys": ["app/"]}]}' |
		store access set $NS -`, 0, "")
	e.expect(asAnn, 0, "MODE = first   (set by app/mode)")

	e.expect("store put $NS app/mode --value second; store rollout start $NS live --now", 0, "")
	e.awaitField("configmap/web", ".data.MODE", "second")
	e.expect(`sleep 2; kubectl delete pod --selector app=web
		store settings set --history-age 1s --history-revisions 1 --history-versions 0`, 0, "")
	e.until("history to be pruned", func() (bool, any) {
		stdout, stderr, _ := e.shell("sleep 2; store put $NS other --value 1; " + explainWeb)
		return strings.Contains(stdout, "history is pruned; only a backup has it"), stdout + stderr
	})
	e.awaitExplanation("second stable")
}
