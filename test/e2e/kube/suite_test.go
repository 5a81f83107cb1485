package kube

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/kubernetes"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// Environment variables that configure the suite.
const (
	// variableImage names the image of the product, NAME:TAG. Naming it is also
	// the consent to install it: KUBECONFIG alone is set on many machines.
	variableImage = "CONCLAVE_IMAGE"
	// variableWriterImage names the image of ./writer.
	variableWriterImage = "CONCLAVE_WRITER_IMAGE"
	// variableNextImage names an image of the product whose nodes have the version
	// nextVersion.
	variableNextImage = "CONCLAVE_NEXT_IMAGE"
	// variableChart names a packaged chart. Default: the chart's directory.
	variableChart = "CONCLAVE_CHART"
	// variableRelease names a folder with the last release's conclave-VERSION.tgz and command line. The
	// nodes then have its image, and conclave-shell:VERSION with its agent and a shell.
	variableRelease = "CONCLAVE_RELEASE"
	// variableReloader names Reloader's own manifest. The nodes then have its program as reloader:e2e.
	variableReloader = "CONCLAVE_RELOADER_MANIFEST"
	// variableKube is set by `kube exec` of test/harness/kube. It means that the command
	// kube is in the PATH and can cut nodes off.
	variableKube = "CONCLAVE_KUBE_NAME"
	// variableKubeCA is also set by `kube exec`. It names the CA of that Kubernetes' registries.
	variableKubeCA = "CONCLAVE_KUBE_CA"
)

// Names in Kubernetes. The Helm release has the name of the chart.
const (
	release           = "conclave"
	operatorNamespace = "conclave-system"
	testNamespace     = "conclave-e2e"
	// sampleCluster is the name of the RaftCluster in the README and the samples.
	sampleCluster = "cfg"
)

// suite holds the state that the rows share: the clients of one Kubernetes, the images and the measurements.
type suite struct {
	image, writerImage string
	// ownKube is set on the project's own Kubernetes, whose nodes can be cut off.
	ownKube      bool
	client       client.Client
	clientset    *kubernetes.Clientset
	measurements []measurement
	// backupKey encrypts the backups of the production sample.
	backupKey *age.X25519Identity
	// selected counts the rows that this run has selected.
	selected int
	// writers counts the writer pods that this run has started.
	writers int
	// provided is set once the current row's needs are met.
	provided bool
	// current holds the results of the current row.
	current *outcome
	// lines holds the table line of each row that has run, by name.
	lines map[string]string
}

// TestKube installs, uses and breaks a cluster on a real Kubernetes. Each row sets up its own preconditions, so
// it can run alone: -run 'TestKube/delete_the_leader'.
func TestKube(t *testing.T) {
	tier.AboveShort(t)
	s := newSuite(t)
	s.prepare(t)
	t.Cleanup(func() { s.printMeasurements() })
	for _, r := range rows {
		if !s.runRow(t, r) && !s.provided {
			t.Fatalf("stopping after row %q, because its setup failed", r.name)
		}
	}
	if s.selected == 0 {
		t.Error("no row has that name; rows_test.go lists the rows")
	}
}

// newSuite connects to the Kubernetes in KUBECONFIG. It calls tier.Missing if a variable or program is missing.
func newSuite(t *testing.T) *suite {
	s := &suite{
		image: os.Getenv(variableImage), writerImage: os.Getenv(variableWriterImage), ownKube: os.Getenv(variableKube) != "",
		lines: make(map[string]string),
	}
	if os.Getenv("KUBECONFIG") == "" || s.image == "" {
		tier.Missing(t, "needs KUBECONFIG and %s; test/e2e/kube.sh provides them", variableImage)
	}
	tier.Program(t, "kubectl", "conda-forge: kubernetes-client")
	tier.Program(t, "helm", "conda-forge: kubernetes-helm")
	if _, _, err := splitImage(s.image); err != nil {
		t.Fatalf("%s: %v", variableImage, err)
	}
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		t.Fatal(err)
	}
	if s.backupKey, err = age.GenerateX25519Identity(); err != nil {
		t.Fatal(err)
	}
	config.QPS = -1 // No rate limit: the poll interval already bounds the requests.
	connections, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { utilnet.CloseIdleConnectionsFor(connections.Transport) })
	if s.clientset, err = kubernetes.NewForConfigAndClient(config, connections); err != nil {
		t.Fatal(err)
	}
	if err := v1.AddToScheme(clientgoscheme.Scheme); err != nil {
		t.Fatal(err)
	}
	if s.client, err = client.New(config,
		client.Options{Scheme: clientgoscheme.Scheme, HTTPClient: connections}); err != nil {
		t.Fatal(err)
	}
	return s
}

// splitImage splits NAME:TAG.
func splitImage(image string) (name, tag string, err error) {
	colon := strings.LastIndex(image, ":")
	if colon <= strings.LastIndex(image, "/") || colon == len(image)-1 {
		return "", "", fmt.Errorf("%q is not NAME:TAG", image)
	}
	return image[:colon], image[colon+1:], nil
}

// needWriter skips the row if there is no writer image.
func (s *suite) needWriter(t *testing.T) {
	if s.writerImage == "" {
		tier.Missing(t, "needs %s, an image of test/e2e/writer", variableWriterImage)
	}
}

// needNodeControl skips the row unless it runs on the Kubernetes of test/harness/kube.
func (s *suite) needNodeControl(t *testing.T) {
	if !s.ownKube {
		tier.Missing(t, "needs `kube cut`, which only the Kubernetes in test/harness/kube has")
	}
}

// A measurement is a named result for the final summary.
type measurement struct{ name, value string }

// recordMeasurement adds a result to the final summary.
func (s *suite) recordMeasurement(name string, value any) {
	if d, ok := value.(time.Duration); ok {
		value = d.Round(time.Millisecond)
	}
	s.measurements = append(s.measurements, measurement{name, fmt.Sprint(value)})
}

// printMeasurements prints the final summary, even after a failure. No assertion depends on it.
func (s *suite) printMeasurements() {
	width := 0
	for _, f := range s.measurements {
		width = max(width, len(f.name))
	}
	where := "the Kubernetes of KUBECONFIG"
	if s.ownKube {
		where = "the Kubernetes of test/harness/kube, with the image on the nodes"
	}
	fmt.Printf("\nFigures, on %s:\n", where)
	for _, f := range s.measurements {
		fmt.Printf("  %-*s  %s\n", width, f.name, cmp.Or(f.value, "-"))
	}
	fmt.Println()
}
