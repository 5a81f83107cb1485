package configsync_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/test/tier"
)

// awaitFinalStatus follows every status of an applied ConfigSet, as Flux and Helm 4 do, and returns
// kstatus's first final result.
func (s *fixture) awaitFinalStatus(set *unstructured.Unstructured) kstatus.Status {
	s.t.Helper()
	api, err := client.NewWithWatch(s.env.Config, client.Options{})
	must(s.t, err)
	sets := new(unstructured.UnstructuredList)
	sets.SetGroupVersionKind(set.GroupVersionKind())
	from := &metav1.ListOptions{ResourceVersion: set.GetResourceVersion(), TimeoutSeconds: new(int64(90))}
	changes, err := api.Watch(s.t.Context(), sets, &client.ListOptions{Namespace: set.GetNamespace(), Raw: from})
	must(s.t, err)
	defer changes.Stop()
	for s.kstatus(set) == kstatus.InProgressStatus {
		change, open := <-changes.ResultChan()
		if !open {
			s.t.Fatalf("no verdict: %v", set.Object["status"])
		}
		set = change.Object.(*unstructured.Unstructured)
	}
	return s.kstatus(set)
}

func (s *fixture) kstatus(object *unstructured.Unstructured) kstatus.Status {
	result, err := kstatus.Compute(object)
	must(s.t, err)
	return result.Status
}

// wait runs conclave wait with the real kubectl, and checks its exit status and a part of its output.
func (s *fixture) wait(name string, status int, says string) {
	s.t.Helper()
	home := s.t.TempDir()
	kubeconfig := filepath.Join(home, "kubeconfig")
	must(s.t, os.WriteFile(kubeconfig, s.env.KubeConfig, 0o600))
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(s.bin, "conclave"), "wait",
		"configset/"+name, "-n", s.pay, "--kubeconfig", kubeconfig, "--timeout=2m")
	cmd.Env = []string{"PATH=" + os.Getenv("KUBEBUILDER_ASSETS"), "HOME=" + home}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), says) {
		s.t.Fatalf("want status %d and %q, got %v:\n%s", status, says, err, out)
	}
}

func TestVerdictsForDeployTools(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	commit := func(data string) *unstructured.Unstructured {
		return s.set(s.pay, "app", "prefix: app/web/, waitFor: live, "+data)
	}
	set := s.await(commit("data: {a: one}"), "ChannelMissing")
	live := s.channel(s.pay, "")
	s.equal("the first keys", s.awaitFinalStatus(set), kstatus.CurrentStatus)
	running := s.subscribe(t)
	eventually(t, "1", func() string { return s.field(live, "status.readers") })
	s.equal("the channel is awaited", s.field(live, "status.awaited"), true)
	stable := "one"
	for try := range 5 {
		s.equal("a bad change", s.awaitFinalStatus(commit("data: {a: bad}")), kstatus.FailedStatus)
		s.equal("its revert", s.awaitFinalStatus(commit("data: {a: "+stable+"}")), kstatus.CurrentStatus)
		stable = fmt.Sprint("good", try)
		s.equal("a good change", s.awaitFinalStatus(commit("data: {a: "+stable+"}")), kstatus.CurrentStatus)
		s.equal("the reader runs it", strings.Contains(running.Load().(string), stable), true)
	}
	s.equal("a bad new key", s.awaitFinalStatus(commit("data: {a: two, b: bad}")), kstatus.FailedStatus)
	s.equal("a fix that only deletes", s.awaitFinalStatus(commit("data: {a: two}")), kstatus.CurrentStatus)

	edit := func(data string) {
		s.apply(s.pay, "{apiVersion: v1, kind: ConfigMap, metadata: {name: files}, data: {"+data+"}}")
	}
	edit("a: three")
	set = commit("dataFrom: [{configMapName: files, prefix: files/}]")
	s.wait("app", 0, "has the keys")
	edit("a: bad")
	s.wait("app", 8, "pod.1")
	s.equal("a bad change in place", s.kstatus(s.await(set, "KeysWithdrawn")), kstatus.InProgressStatus)
	edit("a: three")
	s.wait("app", 0, "has the keys")

	// The keys are stable, but an export can't give them to its pods.
	taken := s.export(s.pay, "files", "source: {prefix: app/web/files/, channel: live}, restart: [{kind: Deployment, name: web}], rollout: {}")
	s.await(set, "Delivering", "ConfigExport files: ")
	s.remove(taken)
	s.await(set, "Delivered")

	// A verdict on a Secret shows that the command and the operator compute the same digest.
	s.apply(s.pay, `{apiVersion: v1, kind: Secret, metadata: {name: db, labels: {conclave.dev/import: "true"}}, stringData: {a: b}}`)
	set = commit("dataFrom: [{configMapName: files}], secretData: {one: {name: db, key: a}, two: {name: db, key: a}}")
	s.equal("a refusal", s.awaitFinalStatus(set), kstatus.FailedStatus)
	s.wait("app", 1, "under no sensitive prefix")
}

// TestVerdictWithoutPolling runs an operator that never polls.
func TestVerdictWithoutPolling(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(slow, false)
	set := s.await(s.set(s.pay, "app", "prefix: other/, waitFor: live, data: {a: b}"), "ChannelMissing")
	live := s.channel(s.pay, "")
	s.await(set, "ChannelMismatch")
	s.remove(live)
	s.await(set, "ChannelMissing")
}

// TestIdleChannelNoticesWaitFor edits waitFor, which changes neither the keys nor the ConfigChannel.
func TestIdleChannelNoticesWaitFor(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(5*quick, false)
	s.set(s.pay, "app", "prefix: app/, data: {a: b}")
	live := s.await(s.channel(s.pay, ""), "Synced")
	s.set(s.pay, "app", "prefix: app/, data: {a: b}, waitFor: live")
	eventually(t, "true", func() string { return s.field(live, "status.awaited") })
	s.set(s.pay, "app", "prefix: app/, data: {a: b}")
	eventually(t, "<nil>", func() string { return s.field(live, "status.awaited") })
}
