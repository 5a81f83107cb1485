package configsync_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/commits"
)

// fastChannel has the fields of a channel whose rollouts take a few seconds.
const fastChannel = `steps: ["1", "100%"], bake: 0s, retries: 0`

// fixtureWithKubelet runs the operator and simulated pods. The kubelet serves all namespaces, so the fixture has an API
// server of its own.
func fixtureWithKubelet(t testing.TB, period time.Duration) *fixture {
	s := fixtureWithPods(t)
	s.proxy = nil
	s.operate(period, true)
	return s
}

// in returns the fixture for a subtest, with another namespace as pay.
func (s *fixture) in(t testing.TB, namespace string) *fixture {
	return &fixture{kube: s.kube, t: t, home: s.home, pay: namespace, address: s.address, store: s.store}
}

// service returns the spec of the ConfigSet name. Each environment restarts the Deployment NAME-ENVIRONMENT.
func service(name, data string, environments ...string) string {
	var entries []string
	for _, e := range environments {
		entries = append(entries,
			fmt.Sprintf("{name: %s, restart: [{kind: Deployment, name: %s-%[1]s}], channel: {%[3]s}}", e, name, fastChannel))
	}
	return fmt.Sprintf("prefix: %s/, data: {%s}, environments: [%s]", name, data, strings.Join(entries, ", "))
}

// program applies a Deployment with one pod, which reads the ConfigMap of the same name.
func (s *fixture) program(name string) {
	s.apply(s.pay, strings.ReplaceAll(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: NAME}, spec: {selector: {matchLabels: {app: NAME}},
		template: {metadata: {labels: {app: NAME}}, spec: {containers: [{name: app, image: app, envFrom: [{configMapRef: {name: NAME}}]}]}}}}`, "NAME", name))
}

// removeProgram deletes a Deployment, and its ReplicaSets and pods, because envtest has no garbage collector.
func (s *fixture) removeProgram(name string) {
	deployment := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: s.pay, Name: name}}
	must(s.t, s.api.Delete(s.t.Context(), deployment))
	for _, kind := range []client.Object{new(appsv1.ReplicaSet), new(corev1.Pod)} {
		must(s.t, s.api.DeleteAllOf(s.t.Context(), kind, client.InNamespace(s.pay), client.MatchingLabels{"app": name}))
	}
}

// podsOf returns a Deployment's own pods.
func (s *fixture) podsOf(name string) (own []corev1.Pod) {
	var pods corev1.PodList
	must(s.t, s.api.List(s.t.Context(), &pods, client.InNamespace(s.pay), client.MatchingLabels{"app": name}))
	for _, pod := range pods.Items {
		if pod.Labels[v1.LabelTrial] == "" {
			own = append(own, pod)
		}
	}
	return own
}

// runs returns the content that a Deployment's pods have read at their start, in the form of commits.Lines.
func (s *fixture) runs(name string) string {
	var all []string
	for _, pod := range s.podsOf(name) {
		var files map[string]string
		must(s.t, json.Unmarshal([]byte(pod.Annotations[annotationRead]), &files))
		all = append(all, commits.Lines(files))
	}
	return strings.Join(all, "\nand another pod\n")
}

// resource returns a reference to a resource of Conclave in pay.
func (s *fixture) resource(kind, name string) *unstructured.Unstructured {
	object := new(unstructured.Unstructured)
	object.SetGroupVersionKind(v1.GroupVersion.WithKind(kind))
	object.SetNamespace(s.pay)
	object.SetName(name)
	return object
}

// deliver applies a ConfigSet, and waits for its first verdict, which must be Delivered.
func (s *fixture) deliver(name, spec string) *unstructured.Unstructured {
	s.t.Helper()
	object := s.set(s.pay, name, spec)
	api, err := client.NewWithWatch(s.env.Config, client.Options{Mapper: s.api.RESTMapper()})
	must(s.t, err)
	// With version 0, the watch begins with the API server's cached state. Asking for the current state instead fails
	// whenever a busy server's cache needs over 3 s to catch up.
	only := &metav1.ListOptions{
		FieldSelector: "metadata.name=" + name, ResourceVersion: "0", TimeoutSeconds: new(int64(300)),
	}
	changes, err := api.Watch(s.t.Context(), new(v1.ConfigSetList), &client.ListOptions{Namespace: s.pay, Raw: only})
	must(s.t, err)
	defer changes.Stop()
	set := new(v1.ConfigSet)
	for change := range changes.ResultChan() {
		var isSet bool
		if set, isSet = change.Object.(*v1.ConfigSet); !isSet {
			s.t.Fatalf("the watch of ConfigSet %s failed: %v", name, change.Object)
		}
		verdict := cmp.Or(meta.FindStatusCondition(set.Status.Conditions, v1.ConditionStalled), new(metav1.Condition))
		if set.UID != object.GetUID() || verdict.ObservedGeneration != object.GetGeneration() {
			continue
		}
		if verdict.Reason == v1.ReasonDelivered {
			return object
		}
		if verdict.Status == metav1.ConditionTrue || verdict.Reason == v1.ReasonContentRejected {
			break
		}
	}
	report := fmt.Sprint(set.Status.Conditions)
	for _, e := range set.Spec.Environments {
		for _, kind := range []string{v1.KindConfigChannel, v1.KindConfigExport} {
			report += fmt.Sprintf("\n%s of %s: %s", kind, e.Name, s.field(s.resource(kind, name+"-"+e.Name), "status"))
		}
	}
	s.t.Fatalf("%s isn't delivered: %s", spec, report)
	return nil
}

// markRetired waits until a child is retired, and changes the time of its mark.
func (s *fixture) markRetired(kind, name string, at time.Time) {
	s.t.Helper()
	child := s.resource(kind, name)
	eventually(s.t, v1.AnnotationRetiredTime, func() string { return s.field(child, "metadata.annotations") })
	mark := at.Format(time.RFC3339)
	s.patch(child, fmt.Sprintf(`{"metadata": {"annotations": {%q: %q}}}`, v1.AnnotationRetiredTime, mark))
}

// check runs conclave check on a ConfigSet of pay, and returns its exit status and output.
func (s *fixture) check(name, spec string) (status int, output string) {
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(s.bin, "conclave"), "check", s.pay, "-",
		"--endpoint=http://"+s.address, "--timeout=1m")
	cmd.Stdin = strings.NewReader(s.manifest("ConfigSet", name, spec))
	out, _ := cmd.CombinedOutput()
	return cmd.ProcessState.ExitCode(), string(out)
}

// lastRollout returns the ID of the last rollout of a channel of pay, or the error.
func (s *fixture) lastRollout(name string) string {
	channel, err := s.store.Channel(s.t.Context(), s.pay, name, store.ChannelOptions{})
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(cmp.Or(channel.Rollout, new(store.Rollout)).ID)
}
