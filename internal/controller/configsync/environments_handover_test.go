package configsync_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// kubectlApply applies manifests to pay in their order.
func (s *fixture) kubectlApply(flags string, manifests ...string) {
	s.t.Helper()
	kubeconfig := filepath.Join(s.t.TempDir(), "kubeconfig")
	must(s.t, os.WriteFile(kubeconfig, s.env.KubeConfig, 0o600))
	args := append([]string{"--kubeconfig", kubeconfig, "-n", s.pay, "apply", "-f", "-"}, strings.Fields(flags)...)
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), "kubectl"), args...)
	cmd.Env = []string{"HOME=" + filepath.Dir(kubeconfig)}
	cmd.Stdin = strings.NewReader("---\n" + strings.Join(manifests, "\n---\n"))
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("kubectl apply %s: %v\n%s", flags, err, out)
	}
}

// TestEnvironmentsTakeOverAndGiveBack replaces the five resources that the manual of 0.13.0 taught with one ConfigSet,
// and reverts that commit.
func TestEnvironmentsTakeOverAndGiveBack(t *testing.T) {
	tier.Long(t)
	// With this period, retired children wait 20 s for the rest of their commit.
	all := fixtureWithKubelet(t, 25*quick)
	for namespace, c := range map[string]struct {
		name, flags      string
		prunes, setFirst bool
	}{
		all.home: {name: "client-side", setFirst: true},
		all.pay:  {name: "server-side", flags: "--server-side", setFirst: true},
		all.shop: {name: "pruning", flags: "--server-side", prunes: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			all.in(t, namespace).takeOverAndGiveBack(c.flags, c.prunes, c.setFirst)
		})
	}
}

func (s *fixture) takeOverAndGiveBack(flags string, prunes, setFirst bool) {
	const keys = `prefix: app/, data: {base/app.yaml: "db: {host: localhost, pool: 8}", staging/app.yaml: "db: {host: db.staging}",
		prod/app.yaml: "db: {host: db.prod}"}`
	const policy = `steps: ["1", "100%"], bake: 30s`
	var byHand, entries []string
	for e, after := range map[string]string{"staging": "", "prod": ", after: staging"} {
		restart := "restart: [{kind: Deployment, name: web-" + e + "}]"
		byHand = append(byHand,
			s.manifest("ConfigChannel", e, "prefix: app/, layers: [app/base/, app/"+e+"/], "+policy+after),
			s.manifest("ConfigExport", "web-"+e,
				"source: {channel: "+e+", keys: [app.yaml]}, rollout: {trialPods: 1}, "+restart))
		entries = append(entries, fmt.Sprintf("{name: %s, %s, channel: {name: %[1]s, %[3]s}, export: {name: web-%[1]s, keys: [app.yaml]}}",
			e, restart, policy))
		s.program("web-" + e)
	}
	slices.Sort(entries)
	withEnvironments := keys + ", environments: [" + entries[1] + ", " + entries[0] + "]"
	children := map[string]string{
		"staging": v1.KindConfigChannel, "prod": v1.KindConfigChannel,
		"web-staging": v1.KindConfigExport, "web-prod": v1.KindConfigExport,
	}
	expectOwner := func(want string) {
		s.t.Helper()
		for name, kind := range children {
			eventually(s.t, want, func() string { return s.field(s.resource(kind, name), "metadata.ownerReferences") })
		}
	}
	history := func() (text string) {
		for _, e := range []string{"staging", "prod"} {
			text += fmt.Sprint(e, " has rollout ", s.lastRollout(e), ", and ")
			for _, pod := range s.podsOf("web-" + e) {
				text += fmt.Sprint("pod ", pod.UID, "; ")
			}
		}
		return text
	}
	s.kubectlApply(flags, byHand...)
	s.deliver("app", keys)
	want := history()

	s.await(s.set(s.pay, "app", strings.ReplaceAll(withEnvironments, "30s", "1m")),
		"DeliveryBlocked", `ConfigChannel staging is written by hand, and differs from its entry of spec.environments in ["bake"]`)
	s.equal("the bake of a channel that disagrees", s.field(s.resource(v1.KindConfigChannel, "prod"), "spec.bake"), "30s")
	s.deliver("app", withEnvironments)
	expectOwner("kind:ConfigSet")
	if prunes {
		for name, kind := range children {
			must(s.t, s.api.Delete(s.t.Context(), s.resource(kind, name)))
		}
		s.deliver("app", withEnvironments+", message: pruned")
	}
	s.equal("after the takeover", history(), want)
	s.deliver("app", strings.ReplaceAll(withEnvironments, ", keys: [app.yaml]", ""))
	s.equal("without the list of files", history(), want)
	s.deliver("app", withEnvironments)

	if setFirst {
		s.set(s.pay, "app", keys)
		// kubectl may need longer than the children wait, so move their marks into the future.
		for name, kind := range children {
			s.markRetired(kind, name, time.Now().Add(time.Hour))
		}
	}
	s.kubectlApply(flags, byHand...)
	s.set(s.pay, "app", keys)
	expectOwner("<nil>")
	s.deliver("app", keys+", message: back")
	s.equal("after the way back", history(), want)
	// The operator keeps no field, with which this edit would conflict.
	s.kubectlApply(flags, strings.ReplaceAll(strings.Join(byHand, "\n---\n"), "30s", "1m"))

	// A resource that a deploy tool applied before a takeover is deleted like any other child.
	s.deliver("app", strings.ReplaceAll(withEnvironments, "30s", "1m"))
	s.set(s.pay, "app", keys)
	for name, kind := range children {
		eventually(s.t, "not found", func() string { return s.field(s.resource(kind, name), "kind") })
	}
}

func TestEnvironmentOfAnotherConfigSet(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	const spec = "data: {base/a: b}, environments: [{name: prod, channel: {name: live}, export: {name: live}}]"
	s.deliver("old", "prefix: web/, "+spec)
	other := s.await(s.set(s.pay, "other", "prefix: other/, "+spec),
		"DeliveryBlocked", "ConfigChannel live belongs to ConfigSet old")
	s.remove(other)
	rollout := s.lastRollout("live")
	s.deliver("new", "prefix: web/, replaces: old, "+spec)
	for _, kind := range []string{v1.KindConfigChannel, v1.KindConfigExport} {
		eventually(t, "name:new", func() string { return s.field(s.resource(kind, "live"), "metadata.ownerReferences") })
	}
	s.equal("the last rollout after the rename", s.lastRollout("live"), rollout)
}

// TestEnvironmentsOutliveRenamedConfigSet deletes the children itself, because envtest has no garbage collector.
func TestEnvironmentsOutliveRenamedConfigSet(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(25*quick, false) // With this period, a channel waits 20 s for its next owner.
	const spec = "prefix: web/, data: {base/a: b}, " +
		"environments: [{name: qa, channel: {name: qa}}, {name: prod, channel: {name: prod}, export: {name: prod}}]"
	qa, prod := s.resource(v1.KindConfigChannel, "qa"), s.resource(v1.KindConfigChannel, "prod")
	export := s.resource(v1.KindConfigExport, "prod")

	// Argo CD prunes the old ConfigSet before it creates the new one.
	old := s.deliver("old", spec)
	rollout := s.lastRollout("qa")
	// A new leader would delay the deletion too.
	eventually(t, `incomplete: ""`, func() string {
		page, err := s.store.Readers(t.Context(), s.pay, store.ReadersOptions{Prefix: "web/", Channel: "qa"})
		must(t, err)
		return fmt.Sprintf("incomplete: %q", page.Incomplete)
	})
	s.remove(old)
	s.remove(export)
	s.remove(prod)
	s.remove(qa)
	renamed := s.deliver("new", spec)
	s.equal("the last rollout after the rename", s.lastRollout("qa"), rollout)

	// A revert applies hand-written manifests for prod, and then prunes the ConfigSet.
	s.apply(s.pay, s.manifest("ConfigChannel", "prod", "prefix: web/, layers: [web/base/, web/prod/], after: qa"))
	s.export(s.pay, "prod", "source: {channel: prod}, format: Tree")
	s.remove(renamed)
	s.equal("the owners of the applied ConfigChannel", s.field(prod, "metadata.ownerReferences"), "<nil>")
	s.equal("the owners of the applied ConfigExport", s.field(export, "metadata.ownerReferences"), "<nil>")
	s.equal("the other child has its owner", strings.Contains(s.field(qa, "metadata.ownerReferences"), "name:new"), true)

	// Without a next owner, the channel goes after all.
	s.remove(qa)
	eventually(t, "no_channel", func() string { return s.lastRollout("qa") })
}
