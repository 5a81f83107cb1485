package configsync_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestSharedValuesPage applies the page's manifests with short bakes, and compares the output of its commands.
func TestSharedValuesPage(t *testing.T) {
	tier.Long(t)
	page, err := os.ReadFile(root + "docs/use/shared-values.md")
	must(t, err)
	blocks := map[string][]string{}
	for _, block := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks[block[1]] = append(blocks[block[1]], block[2])
	}
	manifests, sessions := blocks["yaml"], blocks["console"]
	if len(manifests) != 3 || len(sessions) != 3 {
		t.Fatalf("the page has %d YAML blocks and %d sessions, want 3 and 3", len(manifests), len(sessions))
	}
	k := startKube(t)
	k.installCRDs(t)
	harness.Program(t, "conclave")
	s := k.newFixture(t, 1)
	s.pay, s.shop = "platform", "shop"
	for _, name := range []string{s.pay, s.shop} {
		s.apply("", "{apiVersion: v1, kind: Namespace, metadata: {name: "+name+"}}")
	}
	s.operate(quick, false)
	apply := func(namespace, block string) (objects []*unstructured.Unstructured) {
		block = strings.ReplaceAll(block, "namespace: default", "namespace: "+s.home) + "  silence: 10s\n  bake: 0s\n"
		for manifest := range strings.SplitSeq(block, "---\n") {
			objects = append(objects, s.apply(namespace, manifest))
		}
		return objects
	}
	s.await(apply(s.pay, manifests[0])[1], "Synced")
	var entries []struct {
		Name  string
		Rules []access.Rule
	}
	must(t, yaml.UnmarshalStrict([]byte(manifests[1]), &entries))
	rules := &access.Document{Rules: entries[0].Rules}
	_, err = s.store.PutAccess(t.Context(), entries[0].Name, rules, store.AccessOptions{})
	must(t, err)
	cart := apply(s.shop, manifests[2])[0]
	s.awaitImport(cart, "state:Current")
	s.runProgram(s.shop, "cart-prod", func(string) {})
	s.runSession(sessions[0])

	apply(s.pay, strings.Replace(manifests[0], "kafka-1", "kafka-2", 1))
	s.runSession(sessions[1])
	s.await(apply(s.pay, strings.Replace(manifests[0], "kafka-1", "crash", 1))[0], "KeysWithdrawn")
	s.wait("kafka", 8, "shop/cart")
	s.runSession(sessions[2])
}

// runSession repeats each command of a session until its standard output is as shown, apart from numbers and spaces.
func (s *fixture) runSession(session string) {
	s.t.Helper()
	home := s.t.TempDir()
	must(s.t, os.WriteFile(filepath.Join(home, "kubeconfig"), s.env.KubeConfig, 0o600))
	numbers := regexp.MustCompile(`(-r|\s)[0-9][-0-9:Z]*`) // It matches revisions, releases and times.
	normalize := func(text string) string {
		return "<" + strings.Join(strings.Fields(numbers.ReplaceAllString(" "+text, "${1}N")), " ") + ">"
	}
	for _, step := range strings.Split(session, "$ ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		eventually(s.t, normalize(want), func() string {
			shell := exec.CommandContext(s.t.Context(), "sh", "-c", strings.Replace(command, "3h", "2m", 1))
			shell.Env = []string{
				"PATH=" + strings.Join([]string{s.bin, os.Getenv("KUBEBUILDER_ASSETS"), os.Getenv("PATH")}, ":"),
				"HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "kubeconfig"), "CONCLAVE_ENDPOINT=http://" + s.address,
			}
			out, err := shell.Output()
			if err != nil {
				return command + ": " + err.Error()
			}
			return normalize(string(out))
		})
	}
}
