package configsync_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func (s *fixture) configMap(name, content string) *unstructured.Unstructured {
	return s.apply(s.pay, "{apiVersion: v1, kind: ConfigMap, metadata: {name: "+name+"}, "+content+"}")
}

// TestFilesSampleFromKustomize applies config/samples/files as kustomize builds it. No pod runs here, so it promotes
// the change.
func TestFilesSampleFromKustomize(t *testing.T) {
	tier.Long(t)
	s, dir := sharedKube(t).newFixture(t, 1), t.TempDir()
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	must(t, os.CopyFS(dir, os.DirFS(root+"config")))
	objects := map[string]*unstructured.Unstructured{}
	apply := func() {
		built := output(t, filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), "kubectl"), "kustomize", dir+"/samples/files")
		must(t, os.WriteFile(dir+"/built.yaml", []byte(built), 0o600))
		want := "ConfigSet web: valid; keys: 2, 0 with a schema in namespace " + s.home + "\n"
		if len(objects) == 0 { // The store has neither a schema nor one of the keys.
			want = "warning: no schema of namespace " + s.home +
				" applies to these keys; check the namespace, and --prefix or spec.prefix\n" + want
		}
		s.equal("check",
			output(t, filepath.Join(s.bin, "conclave"), "check", s.home, dir+"/built.yaml", "--endpoint=http://"+s.address),
			want)
		for manifest := range strings.SplitSeq(built, "\n---\n") {
			object := s.apply(s.home, manifest+"\n")
			objects[object.GetKind()] = object
		}
	}
	apply()
	export := s.in(t, s.home).resource(v1.KindConfigExport, "web-prod")
	s.awaitData(export, "greeting: Hello\ndb:\n  host: db.prod\n  pool: 32\n]")
	s.field(export, "metadata") // await needs the generation.
	s.await(export, "Synced")
	must(t, os.WriteFile(dir+"/samples/files/prod/application.yaml", []byte("db: {pool: 64}\n"), 0o600))
	apply()
	eventually(t, "<nil>", func() string {
		_, err := s.store.PromoteRollout(t.Context(), s.home, "web-prod", store.RolloutOptions{})
		return fmt.Sprint(err)
	})
	s.awaitData(export, "greeting: Hello\ndb:\n  host: localhost\n  pool: 64\n]")
	s.awaitRestarts(objects["Deployment"], 1)
	s.awaitMissingPods(export)
	s.await(objects["ConfigSet"], "Delivering", "has no ready pod")
	s.awaitIdle(s.await(export, "Synced"), objects["ConfigSet"])
	s.awaitRestarts(objects["Deployment"], 1)
}

func TestConfigSetReadsConfigMaps(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	const spec = "prefix: app/, retention: {whenDeleted: Delete}, dataFrom: [{configMapName: one}, {configMapName: two, prefix: d/}], "
	const keys = "app/a=2 app/d/b=\xff app/own=x"
	s.configMap("one", `data: {a: "1"}`)
	set := s.await(s.set(s.pay, "app", spec+"data: {own: x}, mediaTypes: {d/b: image/png}"), "ConfigMapMissing", "two")
	s.awaitKeys(s.pay, "")
	two := s.configMap("two", "binaryData: {b: /w==}")
	s.await(set, "Synced")
	entry, err := s.store.Get(t.Context(), s.pay, "app/d/b", store.ReadOptions{})
	must(t, err)
	s.equal("media type", entry.Type, "image/png")

	s.configMap("one", `data: {a: "2"}`)
	s.awaitKeys(s.pay, keys)
	eventually(t, fmt.Sprint(s.revision()), func() string { return s.field(set, "status.revision") })
	before := s.revision()
	s.remove(two)
	s.await(set, "ConfigMapMissing")
	for _, c := range [][3]string{
		{"data: {}", "DataInvalid", "two is empty"},
		{"data: {c: x}", "DataInvalid", "spec.mediaTypes"},
		{manyKeys("k", 500, "x"), "DataInvalid", "limit of 500"},
		{manyKeys("k", 1, strings.Repeat("x", 1<<20-2)), "TooLarge", "1 MiB"},
	} {
		s.configMap("two", c[0])
		s.await(set, c[1], c[2])
	}
	s.configMap("two", "binaryData: {b: /w==}")
	s.await(s.set(s.pay, "app", spec+"data: {a: x}"), "DataInvalid", "both the spec and ConfigMap one")
	s.await(s.export(s.pay, "loop", "source: {prefix: app/}, format: JSON"), "Synced")
	s.await(s.set(s.pay, "app", "prefix: app/, dataFrom: [{configMapName: loop}]"), "DataInvalid", "loop")
	s.await(s.set(s.pay, "app", "prefix: app/, dataFrom: [{configMapName: gone}], reconcilePolicy: Paused"), "SyncPaused")
	s.equal("revision", s.revision(), before)

	// A next owner whose ConfigMap is missing may declare any key, even a key that no ConfigSet wrote.
	s.put(s.pay, "db/adopted", "x")
	old := s.await(s.set(s.pay, "old", "prefix: db/, data: {adopted: x}, retention: {whenDeleted: Delete}"), "Synced")
	heir := s.await(s.set(s.pay, "heir", "prefix: db/, dataFrom: [{configMapName: late}]"), "PrefixTaken")
	s.remove(old)
	s.await(heir, "ConfigMapMissing")
	s.awaitKeys(s.pay, keys+" db/adopted=x")
	s.configMap("late", "data: {adopted: z}")
	s.awaitKeys(s.pay, keys+" db/adopted=z")
}

func TestExportOfFiles(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(slow, false)
	const layers = "source: {prefix: base/, overlays: [prod/]"
	const settings = layers + ", keys: [app.json, app.Production.json]"
	env := s.await(s.export(s.pay, "env", settings+", separator: __}, format: Env, names: Keep"),
		"SourceEmpty", "app.json")
	s.put(s.pay, "base/app.json", `{"Db": {"Pool": 8, /* local */ "Host": "dev"}}`)
	s.await(env, "SourceEmpty", `The overlays ["prod/"] have no keys`)
	s.put(s.pay, "prod/a.json", "{}")
	s.await(env, "SourceEmpty", "No layer has", "app.Production.json")
	s.put(s.pay, "prod/app.Production.json", `{"Db": {"Pool": 32}}`)
	s.awaitData(env, "map[Db__Host:dev Db__Pool:32]")
	s.awaitData(s.export(s.pay, "toml", settings+"}, format: TOML"), "config.toml:[Db]\nPool = 32\n")

	fallback := s.await(s.export(s.pay, "fallback", settings+"}, fallback: true"), "Synced")
	saved, err := store.DecodeCopy([]byte(s.field(configMapOf(fallback), "data.fallback")))
	must(t, err)
	must(t, saved.CheckSource(store.RenderOptions{
		Prefix:   "base/",
		Overlays: store.Overlay("prod/"),
		Keys:     store.Keys("app.json", "app.Production.json"),
	}.Source(s.pay)))

	s.drop(s.pay, "prod/app.Production.json")
	s.awaitData(s.await(env, "SourceEmpty", "app.Production.json"), "Db__Pool:32")
	s.put(s.pay, "prod/app.Production.json", "{}")
	s.awaitData(s.await(env, "Synced"), "Db__Pool:8")
	s.drop(s.pay, "prod/app.Production.json")
	s.await(env, "SourceEmpty")
	s.await(s.export(s.pay, "env", settings+", optional: [app.Production.json]}, format: Env"), "Synced")
	s.await(s.export(s.pay, "env", layers+", keys: [app.json]}, format: Env"), "Synced")

	s.put(s.pay, "base/app.yaml", "a: 1\n---\nspring.config.activate.on-profile: eu\nb: 2\n")
	s.put(s.pay, "prod/app.yaml", "a: 3\n")
	s.put(s.pay, "base/site.conf", "old")
	s.put(s.pay, "prod/site.conf", "new")
	s.await(s.export(s.pay, "files", layers+", keys: [app.yaml, site.conf]}"), "RenderFailed", "profile")
	files := s.await(s.export(s.pay, "files", layers+", keys: [app.yaml, site.conf], profile: eu}"),
		"Synced", "Warning: ", "prod/site.conf")
	s.awaitData(files, "map[app.yaml:a: 3\nb: 2\n site.conf:new]")

	// Without keys, the bytes stay, and Ready warns.
	s.awaitData(s.await(s.export(s.pay, "plain", layers+"}"), "Synced", "Warning: ", "prod/app.yaml"),
		"app.yaml:a: 3\n site.conf:new]")
	s.await(s.export(s.pay, "plain", layers+"}, format: Env"), "Synced", "Warning: ", "one value")
}
