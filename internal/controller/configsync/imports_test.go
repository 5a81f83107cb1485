package configsync_test

import (
	"fmt"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/conclave-dev/conclave/internal/controller/configset"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// newImportFixture has a source that serves "mode: v1", and that the team shop may read.
func newImportFixture(t *testing.T) *fixture {
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.letImport(s.shop)
	s.shareMode("v1")
	s.await(s.source(fastPolicy+`, steps: ["100%"]`), "Synced")
	return s
}

func (s *fixture) awaitBehindMetric(name string, want float64) {
	s.t.Helper()
	series := configset.ImportBehindMetric.WithLabelValues(s.shop, name, s.pay+"/kafka")
	eventually(s.t, fmt.Sprint(want), func() string {
		var sample dto.Metric
		must(s.t, series.Write(&sample))
		return fmt.Sprint(sample.GetGauge().GetValue())
	})
}

func TestImportRefusesBadInput(t *testing.T) {
	tier.CI(t)
	s := newImportFixture(t)
	for _, c := range []struct{ fields, reason, says string }{
		{s.importing("kafak", "kafka.yaml"), "ImportMissing", "The channel doesn't exist, has no layers, or may not be read"},
		{s.importing("kafka", "kafak.yaml"), "ImportMissing", `no file "kafak.yaml". Correct spec.imports`},
		{s.importing("kafka", "kafka.yaml, other.yaml"), "ImportMissing", `no file "other.yaml"`},
		{strings.Replace(s.importing("kafka", "kafka.yaml"), "base/", "prod/", 1), "KeysRefused", "also declared"},
	} {
		s.await(s.set(s.shop, "cart", "prefix: cart/, data: {prod/kafka.yaml: 'a: b'}, "+c.fields), c.reason, c.says)
		s.awaitKeys(s.shop, "")
	}
	s.equal("the source's readers", s.importers(), "[]")
	for _, files := range []string{"", "a/b", "..", "a, b, c, d, e, f, g, h, i"} {
		_, err := s.try(s.shop, s.manifest("ConfigSet", "other", "prefix: other/, "+s.importing("kafka", files)))
		s.equal("the API server refuses the keys "+files, err != nil, true)
	}

	// A misspelled source also blocks the commit if the key has a value, from data or from another source.
	misspelled := "prefix: cart/, data: {x: '1'}, " + s.importing("kafak", "kafka.yaml")
	s.await(s.set(s.shop, "cart", "prefix: cart/, data: {base/kafka.yaml: 'mode: copy'}"), "Synced")
	s.await(s.set(s.shop, "cart", misspelled), "ImportMissing", s.pay+"/kafak has no value yet")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: copy")
	s.await(s.set(s.shop, "cart", "prefix: cart/, "+s.importing("kafka", "kafka.yaml")), "Synced")
	s.await(s.set(s.shop, "cart", misspelled), "ImportMissing", s.pay+"/kafak has no value yet")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v1")
	eventually(t, "[cart=applying/failed]", s.importers)
	s.await(s.shareMode("v1"), "Delivered", "The importers [\""+s.shop+"/cart")

	s.ownChannel(s.shop, "cart", fastPolicy)
	withoutPrefix := strings.Replace(s.importing("kafka", "kafka.yaml"), ", prefix: base/", "", 1)
	unlayered := s.set(s.shop, "cart", "prefix: cart/, data: {prod/x: '1'}, "+withoutPrefix)
	s.await(unlayered, "ImportMissing", "are in no layer")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v1")
	s.await(s.set(s.shop, "cart", "prefix: cart/, data: {x: '1'}"), "Synced")
	eventually(t, "[cart=leaving/]", s.importers)
	s.awaitKeys(s.shop, "cart/x=1")

	// A rename succeeds without its source.
	s.await(s.set(s.shop, "cart", "prefix: cart/, "+s.importing("kafka", "kafka.yaml")), "Synced")
	s.await(s.set(s.shop, "renamed", "replaces: cart, "+misspelled),
		"Synced", "Warning: the import of "+s.pay+"/kafak fails")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v1 cart/x=1")
}

func TestImportRefusesChainsLeaksAndLargeFiles(t *testing.T) {
	tier.CI(t)
	s := newImportFixture(t)
	cart := s.service(s.shop, "cart", "prod/x: '1'")
	s.await(s.ownChannel(s.shop, "cart", fastPolicy), "Synced")
	s.awaitImport(cart, "state:Current")
	chain := fmt.Sprintf("prefix: chain/, imports: [{namespace: %s, channel: cart, keys: [kafka.yaml]}]", s.shop)
	s.await(s.set(s.shop, "chain", chain), "ImportMissing", `"cart/base/kafka.yaml" is imported itself`)

	large := strings.Repeat("x", 600<<10)
	full := s.await(s.service(s.shop, "full", "large: "+large), "ChannelMissing")
	s.shareMode(large)
	eventually(t, "running", func() string { return string(s.sourceRollout().State) })
	_, err := s.store.PromoteRollout(t.Context(), s.pay, "kafka", store.RolloutOptions{})
	must(t, err)
	s.awaitImport(full, "state:Failed", "exceed 1 MiB")

	rule := access.Rule{Who: []string{"configsets:" + s.shop}, May: []access.Right{access.Read}, Keys: []string{"kafka/"}}
	sensitive := &access.Document{Rules: []access.Rule{rule}, Sensitive: []string{"kafka/prod/"}}
	_, err = s.store.PutAccess(t.Context(), s.pay, sensitive, store.AccessOptions{})
	must(t, err)
	s.awaitImport(cart, "state:Failed", "under no sensitive prefix")
	leak := s.await(s.service(s.shop, "leak", ""), "ImportMissing",
		`key "leak/base/kafka.yaml" is under no sensitive prefix`)
	_, err = s.store.PutAccess(t.Context(), s.shop, &access.Document{Sensitive: []string{"leak/"}}, store.AccessOptions{})
	must(t, err)
	s.await(leak, "Synced")
}

func TestImportNeedsARule(t *testing.T) {
	tier.Long(t)
	s := newImportFixture(t)
	s.letImport()
	// This team would reject the next change, which fails its schema.
	_, err := s.store.AttachSchema(t.Context(), s.shop, "cart/base/",
		[]byte(`{"properties": {"mode": {"const": "v1"}}}`), store.SchemaOptions{})
	must(t, err)
	cart := s.await(s.service(s.shop, "cart", "prod/x: '1'"), "ImportMissing",
		`{who: ["configsets:`+s.shop+`"], may: [read]`)
	s.ownChannel(s.shop, "cart", fastPolicy)
	s.awaitKeys(s.shop, "")
	s.equal("the source's readers", s.importers(), "[]")

	s.letImport(s.shop)
	s.awaitImport(cart, "state:Current")
	s.awaitBehindMetric("cart", 0)
	s.shareMode("v2")
	s.wait("kafka", 8, fmt.Sprintf("kubectl -n %s describe configset cart", s.shop))
	s.await(s.shareMode("v2"), "KeysWithdrawn", "tries it again only if readers begin to fail")
	s.awaitImport(cart, "state:Current", "lastRejection:Release ", "fails a schema of this namespace")

	s.letImport()
	s.awaitImport(cart, "state:Failed")
	s.awaitBehindMetric("cart", 1)
	s.shareMode("v3")
	s.service(s.shop, "cart", "prod/x: '2'")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v1 cart/prod/x=2")
	eventually(t, "cart to report again", func() string { return fmt.Sprint(s.sourceRollout().Progress) })
	s.equal("the source's rollout", s.sourceRollout().State, store.RolloutRunning)
}

func TestImportedValueBreaksOneService(t *testing.T) {
	tier.Long(t)
	s := newImportFixture(t)
	cart := s.service(s.shop, "cart", "prod/x: '1'")
	s.await(s.ownChannel(s.shop, "cart", "silence: 10s, bake: 1h"), "Synced")
	s.runProgram(s.shop, "cart", func(string) {})
	eventually(t, "[cart=accepted/current]", s.importers)

	// A trial doesn't hold up the team's pipeline, and gives way to its change.
	// That change must alter the program's file. Otherwise its rollout completes without a bake, and the trial resumes.
	const ownChange = "prod/kafka.yaml: 'acks: all'"
	s.shareMode("v2")
	eventually(t, "[cart=applying/trying]", s.importers)
	s.awaitImport(cart, "state:Trying")
	s.equal("the verdict is Delivered", strings.Contains(s.field(cart, "status.conditions"), "reason:Delivered"), true)
	s.service(s.shop, "cart", ownChange)
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v1 cart/prod/kafka.yaml=acks: all")
	eventually(t, "[cart=applying/behind]", s.importers)

	s.await(s.shareMode("crash"), "Delivering", "can't try it now")
	_, err := s.store.PromoteRollout(t.Context(), s.pay, "kafka", store.RolloutOptions{})
	must(t, err)
	s.await(s.service(s.shop, "cart", ownChange), "KeysWithdrawn",
		"of the import "+s.pay+"/kafka", "override it in a later layer")
	s.awaitBehindMetric("cart", 1)

	s.ownChannel(s.shop, "cart", fastPolicy)
	s.await(s.service(s.shop, "cart", "prod/kafka.yaml: 'mode: own'"), "Delivered")
	eventually(t, "[cart=accepted/current]", s.importers)
	s.remove(cart)
	eventually(t, "[cart=leaving/]", s.importers)
}

func TestImportGivesUpACandidateThatItCannotFollow(t *testing.T) {
	tier.Long(t)
	s := newImportFixture(t)
	cart := s.service(s.shop, "cart", "prod/x: '0'")
	s.await(s.ownChannel(s.shop, "cart", "silence: 10s, bake: 1h"), "Synced")
	s.runProgram(s.shop, "cart", func(string) {})
	s.awaitImport(cart, "state:Current")

	s.shareMode("v2")
	s.awaitImport(cart, "state:Trying")
	s.await(s.set(s.shop, "cart", "prefix: cart/, "+s.importing("kafka", "kafka.yaml, typo.yaml")), "ImportMissing")
	s.shareMode("v1")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v1 cart/prod/x=0")

	s.service(s.shop, "cart", "prod/x: '0'")
	s.shareMode("v3")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v3 cart/prod/x=0")
	s.awaitImport(cart, "state:Trying")
	s.letImport()
	s.awaitImport(cart, "state:Failed")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v1 cart/prod/x=0")
	s.service(s.shop, "cart", "prod/x: '1'")
	s.awaitKeys(s.shop, "cart/base/kafka.yaml=mode: v1 cart/prod/x=1")
}

func TestImportCanSatisfyANewSchema(t *testing.T) {
	tier.Long(t)
	s := newImportFixture(t)
	s.letImport(s.home, s.shop)
	requiring := func(channel, field string) *unstructured.Unstructured {
		return s.set(s.home, "cart", fmt.Sprintf("prefix: cart/, schemas: {base/: '%s'}, %s",
			requires(field), s.importing(channel, "kafka.yaml")))
	}
	s.awaitImport(requiring("kafka", "mode"), "state:Current")
	cart := s.await(requiring("kafka", "tls"), "SchemaViolation")

	// Another service gives the verdict, and the platform's pipeline learns of the one that gave none.
	s.awaitImport(s.service(s.shop, "mail", "prod/x: '1'"), "state:Current")
	s.await(s.ownChannel(s.shop, "mail", fastPolicy), "Synced")
	s.runProgram(s.shop, "mail", func(string) {})
	s.share("prod/kafka.yaml: '{mode: v1, tls: a}'")
	s.wait("kafka", 0, "without some importers, such as configset:"+s.home+"/cart,")
	s.await(cart, "Synced")

	// One commit may change both the source and the schema.
	s.set(s.pay, "other", "prefix: kafka2/, data: {prod/kafka.yaml: '{mode: v1, tls: a, port: 1}'}")
	s.await(s.apply(s.pay, s.manifest("ConfigChannel", "other", "prefix: kafka2/, layers: [kafka2/prod/]")), "Synced")
	s.awaitImport(s.await(requiring("other", "port"), "Synced"), "channel:other", "state:Current")
}

func TestImporterOverridesChangedField(t *testing.T) {
	tier.Long(t)
	s := newImportFixture(t)
	cart := s.service(s.shop, "cart", "prod/kafka.yaml: 'acks: all'")
	s.await(s.ownChannel(s.shop, "cart", fastPolicy), "Synced")
	s.runProgram(s.shop, "cart", func(string) {})
	eventually(t, "[cart=accepted/current]", s.importers)

	// The source changes the overridden field, and then another.
	for _, mode := range []string{"v1", "v2"} {
		source := s.share("prod/kafka.yaml: '{mode: " + mode + ", acks: one}'")
		s.wait("kafka", 0, `The importers ["`+s.shop+`/cart"] override a changed field`)
		s.awaitImport(cart, "release:"+s.sourceRollout().Release, "state:Overridden", "[cart/base/kafka.yaml /acks]")
		eventually(t, "[cart=applying/behind]", s.importers)
		s.await(source, "Delivered")
	}

	// An override of a field that the source hasn't changed since is the team's choice.
	s.await(s.service(s.shop, "cart", "prod/kafka.yaml: 'mode: own'"), "Delivered")
	s.awaitImport(cart, "state:Current")
	eventually(t, "[cart=accepted/current]", s.importers)
}
