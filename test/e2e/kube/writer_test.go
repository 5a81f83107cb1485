package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	conclave "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// writerNamespace is the namespace of the store that writers write to.
const writerNamespace = "e2e"

// enoughWrites is how many writes must succeed before a row's next step, so that each of the four workers has
// written many times.
const enoughWrites = 200

// notablePause is the shortest pause of writes that is logged.
const notablePause = 200 * time.Millisecond

// A writerPod runs test/e2e/writer, which sends requests and records their history.
type writerPod struct {
	*suite
	name string
	// keyPrefix is unique, because rows share a store, and a history must have every write of its keys.
	keyPrefix string
	// target is the RaftCluster that it writes to.
	target string
}

// startWriter starts a writer pod with extra flags, and waits until its writes succeed. An empty node means any
// node.
func (s *suite) startWriter(t *testing.T, name, node string, flags ...string) *writerPod {
	t.Helper()
	s.writers++
	keyPrefix := fmt.Sprintf("%s-%d", name, s.writers)
	command := append([]string{"/writer", "--namespace=" + writerNamespace, "--name=" + keyPrefix}, flags...)
	s.startPod(t, name, s.writerImage, node, corev1.RestartPolicyNever, command...)
	s.awaitPhase(t, name, corev1.PodRunning)
	w := &writerPod{suite: s, name: name, keyPrefix: keyPrefix, target: sampleCluster}
	w.awaitWrites(t, enoughWrites)
	return w
}

// mark records the current time under a name in the writer's history.
func (w *writerPod) mark(t *testing.T, name string) {
	t.Helper()
	w.await(t, "the writer to set a mark", settleTimeout, func(ctx context.Context) (bool, any) {
		request := w.clientset.CoreV1().RESTClient().Post().Param("name", name)
		err := request.Namespace(testNamespace).Resource("pods").Name(w.name + ":8080").SubResource("proxy").Suffix("mark").
			Do(ctx).Error()
		return err == nil, err
	})
}

// awaitWrites waits until the store has acknowledged n writes since the latest
// mark.
func (w *writerPod) awaitWrites(t *testing.T, n int) {
	t.Helper()
	w.await(t, fmt.Sprintf("%d more writes", n), settleTimeout, func(ctx context.Context) (bool, any) {
		body, err := w.clientset.CoreV1().Pods(testNamespace).ProxyGet("http", w.name, "8080", "count", nil).DoRaw(ctx)
		if err != nil {
			return false, err
		}
		var count history.Count
		err = json.Unmarshal(body, &count)
		return err == nil && count.Acknowledged >= n, fmt.Sprint(count, err)
	})
}

// stop sets the mark "stopped" and stops the writer. It reads the writer's keys from each member, checks the
// history with these reads, and returns it.
func (w *writerPod) stop(t *testing.T) *history.History {
	t.Helper()
	w.mark(t, "stopped")
	request := w.clientset.CoreV1().RESTClient().Post().Namespace(testNamespace).Resource("pods")
	body, err := request.Name(w.name + ":8080").SubResource("proxy").Suffix("stop").DoRaw(t.Context())
	if err != nil {
		t.Fatalf("stop the writer: %v", err)
	}
	h := new(history.History)
	if err := json.Unmarshal(body, h); err != nil {
		t.Fatalf("the writer's history: %v", err)
	}
	recorded := len(h.Operations)
	pods, err := w.pods(t.Context(), w.target)
	if err != nil || len(pods) == 0 {
		t.Fatalf("%d pods, %v", len(pods), err)
	}
	for i, pod := range pods {
		h.Operations = append(h.Operations, w.finalReads(t, pod.Name, len(pods)+i, h.Operations[:recorded])...)
	}
	if err := h.Check(); err != nil {
		t.Errorf("the writer's history is inconsistent:\n%v", err)
	}
	t.Logf("%s: %v; every acknowledged write is there on %d members", w.name, h.Count(0), len(pods))
	for _, mark := range h.Marks {
		t.Logf("  %v: %s", mark.At.Round(time.Millisecond), mark.Name)
	}
	for _, pause := range h.Pauses(0, h.At("stopped")) {
		if pause.Length() >= notablePause {
			t.Logf("  %v: nothing acknowledged for %v",
				pause.From.Round(time.Millisecond), pause.Length().Round(time.Millisecond))
		}
	}
	for _, o := range slices.DeleteFunc(slices.Clone(h.Operations), func(o history.Operation) bool {
		return o.Error == ""
	}) {
		t.Logf("  failed: %v", o)
	}
	return h
}

// finalReads lists the writer's keys at one member. It returns them as reads that follow all recorded
// operations. A missing key is read as absent.
func (w *writerPod) finalReads(t *testing.T, pod string, worker int, recorded []history.Operation) []history.Operation {
	t.Helper()
	output, err := w.execInMember(t.Context(), pod, "list", writerNamespace,
		"--prefix", w.keyPrefix+"/", "--output", "json", "--timeout", "30s")
	if err != nil {
		t.Fatal(err)
	}
	reads := make(map[string]history.Operation)
	var end time.Duration
	for _, o := range recorded {
		end = max(end, o.End)
		reads[o.Key] = history.Operation{Key: o.Key}
	}
	for lines := json.NewDecoder(strings.NewReader(output)); ; {
		var entry conclave.Entry
		if err := lines.Decode(&entry); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatalf("%s: list: %v", pod, err)
		}
		reads[entry.Key] = history.Operation{Key: entry.Key, Value: string(entry.Value), Revision: entry.Revision}
	}
	var operations []history.Operation
	for _, o := range reads {
		o.Worker, o.Kind, o.Outcome, o.Start, o.End = worker, history.Get, history.Done, end+1, end+2
		operations = append(operations, o)
	}
	return operations
}
