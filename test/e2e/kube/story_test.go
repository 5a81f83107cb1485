package kube

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/kubernetes"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/tier"
)

// Variables that tell the story where to play.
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
	// variableReleasedCharts names a folder with VERSION/conclave-VERSION.tgz for releases. The
	// nodes then have their images, and conclave-shell:VERSION with their agent and a shell.
	variableReleasedCharts = "CONCLAVE_RELEASED_CHARTS"
	// variableReloader names Reloader's own manifest. The nodes then have its program as reloader:e2e.
	variableReloader = "CONCLAVE_RELOADER_MANIFEST"
	// variableKube is set by `kube exec` of test/kube. It means that the command
	// kube is in the PATH and can cut nodes off.
	variableKube = "CONCLAVE_KUBE_NAME"
)

// Where the story plays: the release has the name of the chart.
const (
	release           = "conclave"
	operatorNamespace = "conclave-system"
	storyNamespace    = "conclave-e2e"
	// sampleCluster is the name in config/samples/raftcluster.yaml.
	sampleCluster = "cfg"
)

// story is what the rows share: a Kubernetes, what is installed on it, and what
// the rows have measured.
type story struct {
	image, writerImage string
	// ownKube is set on the project's own Kubernetes, whose nodes can be cut off.
	ownKube   bool
	client    client.Client
	clientset *kubernetes.Clientset
	figures   []figure
	// told counts the rows that this run has selected.
	told int
	// provided is set once the present row has what it needs.
	provided bool
	// now is what the present row has found, and lines are the table's of those told.
	now   *outcome
	lines map[string]string
}

// TestKube tells the life of a cluster on a real Kubernetes, as those see it who
// install, use and break it. Each row finds what it needs or makes it, so that
// any of them can be told alone: -run 'TestKube/delete_the_leader'.
func TestKube(t *testing.T) {
	tier.AboveShort(t)
	s := newStory(t)
	s.prepare(t)
	t.Cleanup(func() { s.printFigures() })
	for _, r := range rows {
		if !s.tellRow(t, r) && !s.provided {
			t.Fatalf("the story ends at %q, since what it needs isn't there", r.name)
		}
	}
	if s.told == 0 {
		t.Error("no row has that name; rows_test.go lists the rows")
	}
}

// newStory finds the Kubernetes to play on, or skips the test with what is
// missing.
func newStory(t *testing.T) *story {
	s := &story{
		image: os.Getenv(variableImage), writerImage: os.Getenv(variableWriterImage), ownKube: os.Getenv(variableKube) != "",
		lines: make(map[string]string),
	}
	if os.Getenv("KUBECONFIG") == "" || s.image == "" {
		tier.Missing(t, "needs KUBECONFIG and %s; test/e2e/kube.sh provides them", variableImage)
	}
	tier.Program(t, "kubectl", "bin/kube build kubectl")
	tier.Program(t, "helm", "bin/kube build helm")
	if _, _, err := splitImage(s.image); err != nil {
		t.Fatalf("%s: %v", variableImage, err)
	}
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		t.Fatal(err)
	}
	config.QPS = -1 // the test asks no more often than it polls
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
	if s.client, err = client.New(config, client.Options{Scheme: clientgoscheme.Scheme, HTTPClient: connections}); err != nil {
		t.Fatal(err)
	}
	return s
}

// splitImage parts an image's name from its tag.
func splitImage(image string) (name, tag string, err error) {
	colon := strings.LastIndex(image, ":")
	if colon <= strings.LastIndex(image, "/") || colon == len(image)-1 {
		return "", "", fmt.Errorf("%q is not NAME:TAG", image)
	}
	return image[:colon], image[colon+1:], nil
}

// needWriter skips a row that isn't worth much without a witness.
func (s *story) needWriter(t *testing.T) {
	if s.writerImage == "" {
		tier.Missing(t, "needs %s, an image of test/e2e/writer", variableWriterImage)
	}
}

// needCables skips a row that cuts nodes off.
func (s *story) needCables(t *testing.T) {
	if !s.ownKube {
		tier.Missing(t, "needs `kube cut`, which only the Kubernetes in test/kube has")
	}
}

// figure is something that was measured on the way.
type figure struct{ name, value string }

// measured notes a figure for the closing block.
func (s *story) measured(name string, value any) {
	if d, ok := value.(time.Duration); ok {
		value = d.Round(time.Millisecond)
	}
	s.figures = append(s.figures, figure{name, fmt.Sprint(value)})
}

// printFigures prints the closing block, whether or not the story came to its
// end. Nothing in the test depends on these times.
func (s *story) printFigures() {
	width := 0
	for _, f := range s.figures {
		width = max(width, len(f.name))
	}
	where := "the Kubernetes of KUBECONFIG"
	if s.ownKube {
		where = "the Kubernetes of test/kube, with the image on the nodes"
	}
	fmt.Printf("\nFigures, on %s:\n", where)
	for _, f := range s.figures {
		fmt.Printf("  %-*s  %s\n", width, f.name, cmp.Or(f.value, "-"))
	}
	fmt.Println()
}
