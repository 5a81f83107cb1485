package kubesim

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// This file records statuses from a real kubelet. The test binary is also the containers' program.

var record = flag.Bool("record", false, "rewrite testdata; run inside `bin/kube exec`, with CGO_ENABLED=0")

const (
	// programVariable holds a container's Program as JSON.
	programVariable = "KUBESIM_PROGRAM"
	programImage    = "kubesim:1"
	programPort     = 8080
)

func TestMain(m *testing.M) {
	var program Program
	if json.Unmarshal([]byte(os.Getenv(programVariable)), &program) == nil {
		os.Exit(program.play())
	}
	m.Run()
}

// play behaves as the program says, and returns its exit code.
func (p Program) play() int {
	began := time.Now()
	server := http.Server{Addr: fmt.Sprint(":", programPort), ReadHeaderTimeout: time.Second}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !p.isReady(int(time.Since(began).Seconds())) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	go func() { panic(server.ListenAndServe()) }()
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	var exit <-chan time.Time
	if p.Exit > 0 {
		exit = time.After(time.Duration(p.Exit) * time.Second)
	}
	select {
	case <-stop:
		return 0
	case <-exit:
		return int(p.Code)
	}
}

func containerOf(name string, program Program) corev1.Container {
	encoded, _ := json.Marshal(program)
	env := []corev1.EnvVar{{Name: programVariable, Value: string(encoded)}}
	return corev1.Container{Name: name, Image: programImage, Env: env}
}

func (r *recordedPod) manifest() *corev1.Pod {
	app := containerOf("app", r.app)
	get := &corev1.HTTPGetAction{Port: intstr.FromInt32(programPort)}
	app.ReadinessProbe = &corev1.Probe{
		ProbeHandler: corev1.ProbeHandler{HTTPGet: get}, PeriodSeconds: 1, FailureThreshold: 1, TimeoutSeconds: 5,
	}
	if r.lacksConfigMap {
		missing := corev1.LocalObjectReference{Name: "missing"}
		app.EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: missing}}}
	}
	pod := &corev1.Pod{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"},
		ObjectMeta: metav1.ObjectMeta{Name: r.name},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{app}, ActiveDeadlineSeconds: r.deadline},
	}
	if r.init != nil {
		pod.Spec.InitContainers = []corev1.Container{containerOf("init", *r.init)}
	}
	return pod
}

func runCommand(t *testing.T, input []byte, name string, args ...string) {
	command := exec.CommandContext(context.WithoutCancel(t.Context()), name, args...)
	command.Stdin = bytes.NewReader(input)
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, output)
	}
}

func recordAll(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	runCommand(t, nil, "kube", "image", programImage, self+"=/program")
	runCommand(t, nil, "kubectl", "create", "namespace", "kubesim")
	t.Cleanup(func() { runCommand(t, nil, "kubectl", "delete", "namespace", "kubesim", "--wait=false") })
	runCommand(t, nil, "kubectl", "-n", "kubesim", "wait", "--for=create", "serviceaccount/default")

	ctx, cancel := context.WithTimeout(t.Context(), recordedSeconds*time.Second)
	defer cancel()
	watch := exec.CommandContext(ctx, "kubectl", "-n", "kubesim", "get", "pods", "--watch", "--output=json")
	output, _ := watch.StdoutPipe()
	if err := watch.Start(); err != nil {
		t.Fatal(err)
	}
	var manifests []byte
	for _, r := range recordedPods {
		encoded, _ := json.Marshal(r.manifest())
		manifests = append(manifests, encoded...)
	}
	runCommand(t, manifests, "kubectl", "-n", "kubesim", "create", "--filename=-")

	changes := map[string][]change{}
	for decoder := json.NewDecoder(output); ; {
		var pod corev1.Pod
		if decoder.Decode(&pod) != nil {
			break // The timeout has ended the watch.
		}
		if pod.Status.StartTime != nil {
			changes[pod.Name] = withChange(changes[pod.Name], int(time.Since(pod.CreationTimestamp.Time).Seconds()), &pod)
		}
	}
	if err := watch.Wait(); ctx.Err() == nil {
		t.Fatalf("the watch ended early: %v", err)
	}
	for _, r := range recordedPods {
		var text []byte
		for _, c := range changes[r.name] {
			text = fmt.Appendf(text, "%d %s\n", c.second, c.status)
		}
		if err := os.WriteFile(r.file(), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
