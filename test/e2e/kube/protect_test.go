package kube

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	toolscache "k8s.io/client-go/tools/cache"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const helmTimeout = 8 * time.Minute

// helmFixture is a namespace with one release of testdata/chart.
type helmFixture struct {
	*webFixture
	// major is Helm's major version, and helm its path.
	major int
	helm  string
	// bin is the folder of conclave, and home is the folder of Helm's plugins.
	bin, home string
	// mayBeEmpty is set while an original is empty on purpose.
	mayBeEmpty atomic.Bool
}

// protectChart runs each scenario with Helm 3 and Helm 4, all side by side.
func (s *suite) protectChart(t *testing.T) {
	s.allowRestarts(t)
	s.loadWeb(t)
	store := s.newFixture(t, "helm")
	store.create(openSample(1, allNamespaces))
	store.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	var running sync.WaitGroup
	for name, scenario := range map[string]func(*helmFixture){
		"change": (*helmFixture).changeAndReinstall,
		"move":   (*helmFixture).moveInAndOut,
		"add":    (*helmFixture).addAndRename,
		"drop":   (*helmFixture).emptyAndDrop,
		"crash":  (*helmFixture).deployCrash,
	} {
		for _, major := range []int{3, 4} {
			name := fmt.Sprintf("helm%d-%s", major, name)
			running.Go(func() {
				t.Run(name, func(t *testing.T) {
					h := s.newHelmFixture(t, name, store.namespace, major)
					h.watchCopies()
					scenario(h)
				})
			})
		}
	}
	running.Wait()
}

func (s *suite) newHelmFixture(t *testing.T, name, store string, major int) *helmFixture {
	helm := "helm"
	if major == 3 {
		helm = os.Getenv("HELM3")
	}
	if helm == "" {
		tier.Missing(t, "needs Helm 3: set HELM3 to its path (conda-forge: kubernetes-helm=3)")
	}
	if got := s.run(t, helm, "version", "--short"); !strings.HasPrefix(got, fmt.Sprintf("v%d.", major)) {
		t.Fatalf("%s has version %s, want %d", helm, got, major)
	}
	w := &webFixture{fixture: s.newFixture(t, name), store: store}
	bin, err := filepath.Abs("../../../bin")
	w.must(err)
	h := &helmFixture{webFixture: w, major: major, helm: helm, bin: bin, home: t.TempDir()}
	h.create()
	h.watchPods()
	if major == 4 {
		h.must(h.command("", helm, "plugin", "install", "../../../config/helm-plugin/conclave"))
	}
	return h
}

// watchCopies checks each version of the exported ConfigMaps, including those for trial pods. They must have the
// original's label, and must not be empty unless mayBeEmpty is set.
func (h *helmFixture) watchCopies() {
	check := func(object any) {
		copied, ok := object.(*corev1.ConfigMap)
		if !ok || copied.Labels[v1.LabelExport]+copied.Labels[v1.LabelTrial] == "" {
			return
		}
		if len(copied.Data) == 0 && !h.mayBeEmpty.Load() {
			h.t.Errorf("ConfigMap %s is empty, want its original's keys", copied.Name)
		}
		if got := copied.Labels["team"]; got != "shop" {
			h.t.Errorf("ConfigMap %s has the label team=%q, want shop", copied.Name, got)
		}
	}
	api := h.clientset.CoreV1().RESTClient()
	_, informer := toolscache.NewInformerWithOptions(toolscache.InformerOptions{
		ListerWatcher: toolscache.NewFilteredListWatchFromClient(api, "configmaps",
			h.namespace, func(*metav1.ListOptions) {}),
		ObjectType: &corev1.ConfigMap{},
		Handler:    toolscache.ResourceEventHandlerFuncs{AddFunc: check, UpdateFunc: func(_, o any) { check(o) }},
	})
	var watching sync.WaitGroup
	watching.Go(func() { informer.RunWithContext(h.t.Context()) })
	h.t.Cleanup(watching.Wait)
}

// command runs a program in the fixture's namespace. Unlike try, it may take as long as a rollout.
func (h *helmFixture) command(stdin, program string, args ...string) error {
	cmd := exec.CommandContext(h.t.Context(), program, append(args, "-n", h.namespace)...)
	cmd.Env = append(os.Environ(), "HELM_DATA_HOME="+h.home, "PATH="+h.bin+":"+os.Getenv("PATH"))
	cmd.Stdin = strings.NewReader(stdin)
	began := time.Now()
	output, err := cmd.CombinedOutput()
	h.t.Logf("%s %s took %.0f s", args[0], stdin, time.Since(began).Seconds())
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, output)
	}
	return nil
}

func (h *helmFixture) helmWait(stdin string, args ...string) error {
	return h.command(stdin, h.helm, append(args, "--wait", "--timeout", helmTimeout.String())...)
}

func (h *helmFixture) upgrade(configMaps string, flags ...string) error {
	args := []string{"upgrade", "--install", "web", "testdata/chart", "--values", "-"}
	return h.helmWait("maps: {"+configMaps+"}", append(args, flags...)...)
}

// oneCopy makes all pod templates share a copy, whose name the scenarios then know.
const oneCopy = "--copy-per-template=false"

// postRenderer returns Helm's flags for conclave protect, which also gets the given arguments.
func (h *helmFixture) postRenderer(args ...string) []string {
	args = append([]string{"--raftcluster=" + h.store + "/cfg", "--name=web", "--bake=10s"}, args...)
	if h.major == 3 {
		args = slices.Insert(args, 0, "protect", "--post-render")
	}
	flags := []string{"--post-renderer=conclave"}
	for _, arg := range args {
		flags = append(flags, "--post-renderer-args="+arg)
	}
	return flags
}

func (h *helmFixture) conclaveWait() error {
	return h.command("", filepath.Join(h.bin, "conclave"), "wait", "configset/web", "--timeout", helmTimeout.String())
}

// expectDelivered checks that a pod has the mode as soon as the rollout is reported as complete. Helm 4 waits
// for that itself, and Helm 3 needs conclave wait.
func (h *helmFixture) expectDelivered(mode string) {
	h.t.Helper()
	if h.major == 3 {
		h.must(h.conclaveWait())
	}
	h.ctl("rollout", "status", "deployment/web")
	got := h.modes()
	delete(got, "") // The informer may still show a pod that has stopped.
	if got[mode] == 0 {
		h.t.Errorf("after the verdict, the pods have the modes %v, want %s", slices.Sorted(maps.Keys(got)), mode)
	}
	h.awaitModes(mode, 1)
	h.awaitField("deployment/web", ".spec.template.spec.containers[0].envFrom", "-live")
}

func (h *helmFixture) deployChart(configMaps, mode string) {
	h.t.Helper()
	h.must(h.upgrade(configMaps, h.postRenderer(oneCopy)...))
	h.expectDelivered(mode)
}

func (h *helmFixture) rollBack(mode string) {
	h.t.Helper()
	h.must(h.helmWait("", "rollback", "web"))
	h.expectDelivered(mode)
}

func (h *helmFixture) awaitNo(kinds string) {
	h.t.Helper()
	h.until("no "+kinds, func() (bool, any) {
		left := h.ctl("get", kinds, "--output=name")
		return !strings.Contains(left, "/web"), left
	})
}

func (h *helmFixture) changeAndReinstall() {
	h.deployChart("a: {MODE: first}", "first")
	h.deployChart("a: {MODE: second}", "second")
	h.rollBack("first")
	h.must(h.helmWait("", "uninstall", "web"))
	h.deployChart("a: {MODE: third}", "third")
	got := h.ctl("get", "deployment/web", "--output=jsonpath={.spec.template.metadata.annotations}")
	if strings.Contains(got, v1.AnnotationExportPrefix) {
		h.t.Errorf("the new installation has the annotations %s, want its values without a restart", got)
	}
	h.must(h.helmWait("", "uninstall", "web"))
	h.awaitNo("configsets,configchannels,configexports,configmaps")
}

func (h *helmFixture) moveInAndOut() {
	h.must(h.upgrade("a: {MODE: plain}"))
	h.deployChart("a: {MODE: inside}", "inside")
	h.must(h.helmWait("", "rollback", "web"))
	h.awaitModes("plain", 1)
	h.awaitNo("configsets,configchannels,configexports")
	h.deployChart("a: {MODE: again}", "again")
	h.must(h.upgrade("a: {MODE: out}"))
	h.awaitModes("out", 1)
	h.awaitNo("configsets,configchannels,configexports")
	h.awaitField("configmap/web-a-live", ".data.MODE", "again")
	h.rollBack("again")
}

func (h *helmFixture) addAndRename() {
	h.deployChart("a: {MODE: base}", "base")
	h.deployChart("a: {MODE: base}, b: {MODE: added}", "added")
	h.rollBack("base")
	h.deployChart("c: {MODE: renamed}", "renamed")
	h.rollBack("base")
}

func (h *helmFixture) emptyAndDrop() {
	h.deployChart("a: {MODE: base}, b: {MODE: extra}", "extra")
	h.mayBeEmpty.Store(true)
	h.deployChart("a: {MODE: base}, b: {}", "base")
	h.rollBack("extra")
	h.mayBeEmpty.Store(false)
	h.deployChart("a: {MODE: dropped}", "dropped")
	h.rollBack("extra")
}

func (h *helmFixture) deployCrash() {
	h.deployChart("a: {MODE: good}", "good")
	h.awaitExport("web-a-live", "1 of 1 pods work")
	h.recordBaseline()
	began := time.Now()
	var err error
	want := "has been rolled back"
	if h.major == 4 {
		err = h.upgrade("a: {MODE: crash}", append(h.postRenderer(oneCopy), "--rollback-on-failure")...)
	} else {
		h.must(h.upgrade("a: {MODE: crash}", h.postRenderer(oneCopy)...))
		err = h.conclaveWait()
		want = "exit status 8"
		h.must(h.helmWait("", "rollback", "web"))
	}
	took := time.Since(began)
	if err == nil || !strings.Contains(err.Error(), want) || took >= helmTimeout {
		h.t.Errorf("a crashing change ended after %v with %v, want %q before %v", took, err, want, helmTimeout)
	}
	h.note("a crashing change failed and was rolled back in %.0f s", took.Seconds())
	h.expectDelivered("good")
	h.expectUntouched(1, 0)
	h.awaitField("events", `.items[?(@.reason=="ConfigWithdrawn")].involvedObject.kind`, "Deployment")
	h.deployChart("a: {MODE: fixed}", "fixed")
}
