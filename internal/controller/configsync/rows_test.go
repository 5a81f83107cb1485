package configsync_test

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	eventsv1 "k8s.io/api/events/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestOperatorWithoutCRDsOrPermissions(t *testing.T) {
	tier.Long(t)
	k := startKube(t)
	s := k.emptyFixture(t)
	s.grant("rules.yaml")
	mgr := s.operate(quick, false)
	clusters := &raftcluster.Reconciler{
		Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Members: raftcluster.NewHTTPMembers(),
		Events: mgr.GetEventRecorder("test"), DefaultImage: "conclave",
	}
	must(t, clusters.SetupWithManager(mgr, raftcluster.Options{}))
	managesClusterIn := func(namespace string) {
		s.apply(namespace, s.sample("raftcluster.yaml")[0])
		eventually(t, "<nil>", func() string {
			return fmt.Sprint(s.api.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: "cfg"},
				new(appsv1.StatefulSet)))
		})
	}
	managesClusterIn(s.pay)
	k.installCRDs(t)
	set, export := s.set(s.pay, "db", "prefix: db/, data: {a: b}"), s.export(s.pay, "db", "source: {prefix: db/}")
	managesClusterIn(s.shop)
	s.equal("observed generation", s.field(set, "status.observedGeneration"), -1)
	s.grant("config-rules.yaml")
	s.await(set, "ClusterMissing")
	s.await(export, "ClusterMissing")
}

func TestCRDsRejectInvalidSpecs(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).emptyFixture(t)
	s.set(s.pay, "old", "prefix: db/, data: {a: b}")
	for _, c := range [][4]string{
		{"ConfigSet", "old", "prefix: other/, data: {a: b}", "immutable"},
		{"ConfigSet", "old", "namespace: other, prefix: db/, data: {a: b}", "immutable"},
		{"ConfigSet", "old", "prefix: db/", "needs a key"},
		{"ConfigSet", "new", "prefix: db, data: {a: b}", "must end in /"},
		{"ConfigSet", "new", "prefix: /, data: {a: b}", "must end in /"},
		{"ConfigSet", "new", "prefix: db/, data: {../a: b}", "segment"},
		{"ConfigSet", "new", "prefix: db/, binaryData: {a/: AA==}", "segment"},
		{"ConfigSet", "new", "prefix: db/, binaryData: {a: AAA}", "binaryData"},
		{"ConfigSet", "new", "prefix: db/, binaryData: {a: _w==}", "binaryData"},
		{"ConfigSet", "new", "prefix: db/, data: {a: b}, binaryData: {a: AA==}", "in both"},
		{"ConfigSet", "new", "prefix: db/, data: {a: b}, mediaTypes: {b: text/csv}", "neither"},
		{"ConfigSet", "new", "prefix: db/, binaryData: {b: AA==}, " + manyKeys("a", 500, "x"), "500 keys"},
		{"ConfigExport", strings.Repeat("n", 64), "source: {prefix: db/}", "63 characters"},
		{"ConfigSet", "new", "prefix: db/, dataFrom: []", "needs a key"},
		{"ConfigSet", "new", "prefix: db/, dataFrom: [{configMapName: a, prefix: ../}]", "must end in /"},
		{"ConfigSet", "new", "prefix: db/, data: {a: b}, environments: [{name: base}]", "choose another name"},
		{"ConfigSet", "new", "prefix: db/, data: {a: b}, environments: [{name: a, channel: {bake: 1d}}]", "such as 5m"},
		{"ConfigSet", "new", "prefix: db/, data: {a: b}, environments: [{name: a, export: {format: TOML}}]", "needs keys"},
		{"ConfigSet", "new", "prefix: db/, data: {a: b}, environments: [{name: a, export: {fallback: true}}]", "agent's"},
		{"ConfigSet", "new", "prefix: db/, data: {a: b}, environments: [{name: a, export: {fileName: a}}]", "no effect"},
		{"ConfigSet", "new", "prefix: db/, data: {a: b}, environments: [{name: a, export: {names: Keep}}]", "only to"},
		{"ConfigExport", "new", "source: {prefix: db/}, format: Tree, fallback: true", "needs the agent's"},
		{"ConfigExport", "new", "source: {prefix: db/, profile: prod}", "name them in keys"},
		{"ConfigExport", "new", "source: {prefix: db/}, format: TOML", "needs source.keys"},
		{"ConfigChannel", "new", "prefix: app", "must end in /"},
		{"ConfigChannel", "new", "prefix: app/, steps: ['2']", "steps[0]"},
		{"ConfigChannel", "new", "prefix: app/, bake: 1d", "such as 5m"},
		{"ConfigChannel", "new", "prefix: app/, timeout: 9999999999h", "such as 5m"},
		{"ConfigChannel", "new", "prefix: app/, silence: 1s", "from 10s to 5m"},
		{"ConfigExport", "new", "source: {prefix: db/, release: v1, channel: live}", "only one"},
		{"ConfigSet", "new", "prefix: db/, secretData: {../a: {name: a, key: b}}", "segment"},
		{"ConfigSet", "new", "prefix: db/, secretData: {a: {name: a}}", "Required"},
		{"ConfigSet", "new", `prefix: db/, data: {a: b}, message: "two\nlines"`, "spec.message"},
		{"ConfigExport", "new", "source: {prefix: db/}, target: secret", "Unsupported value"},
		{"ConfigExport", "new", "source: {}", "set prefix, or only channel"},
		{"ConfigExport", "new", "source: {channel: live, overlays: [prod/]}", "set prefix, or only channel"},
		{"ConfigExport", "new", "source: {channel: live}, copyOf: old", "source.prefix"},
		{"ConfigExport", "new", "source: {prefix: db}", "must end in /"},
		{"ConfigExport", "new", "source: {prefix: db/, overlays: [prod]}", "must end in /"},
		{"ConfigExport", "new", "source: {prefix: db/}, fallback: true", "set format"},
		{"ConfigExport", "new", "source: {prefix: db/}, restart: [{kind: Deployment, name: a}], rollout: {}",
			"name it in source.channel"},
		{"ConfigExport", "new", "source: {prefix: db/, channel: live}, rollout: {}", "or DaemonSet in restart"},
		{"ConfigExport", "new", "source: {prefix: db/, channel: live}, restart: [{kind: Rollout, name: a}], rollout: {}",
			"or DaemonSet in restart"},
		{"ConfigExport", "new", "source: {prefix: db/, channel: live}, restart: [{kind: Deployment, name: a}], rollout: {trialPods: 11}",
			"less than or equal to 10"},
		{"ConfigExport", "new", "source: {prefix: db/, channel: live}, restart: [{kind: Deployment, name: a}], rollout: {}, format: Env, fallback: true", "remove rollout"},
		{"ConfigExport", "new", "source: {prefix: db/}, fileName: a", "no effect"},
		{"ConfigExport", "new", "source: {prefix: db/}, names: Keep", "applies only"},
		{"ConfigExport", "new", "source: {prefix: db/}, restart: [{kind: Pod, name: a}]", "Unsupported value"},
	} {
		if _, err := s.try(s.pay, s.manifest(c[0], c[1], c[2])); !strings.Contains(fmt.Sprint(err), c[3]) {
			t.Errorf("%.80q: got %v", c, err)
		}
	}
}

func TestConfigSetReachesDeployment(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.protect("", access.Enforced)
	s.operate(slow, true)
	set, app := s.sample("configset.yaml")[0], s.sample("configexport.yaml")
	deployment, export := s.apply(s.home, app[1]), s.await(s.apply(s.home, app[0]), "SourceEmpty")
	s.await(s.apply(s.home, set), "Synced")
	s.awaitData(s.await(export, "Synced"), `map[DB_POOL_JSON:{"size": 8} GREETING:hello]`)
	s.equal("generation", s.field(deployment, "metadata.generation"), 1)

	set = strings.Replace(set, "hello", "hi", 1)
	s.equal("revision", s.field(s.await(s.apply(s.home, set), "Synced"), "status.revision"), s.revision())
	s.awaitData(export, "GREETING:hi]")
	eventually(t, "Z", func() string { return s.field(export, "status.restartedTime") })
	s.equal("generation", s.apply(s.home, app[1]).GetGeneration(), 2)
	entry, err := s.store.Get(t.Context(), s.home, "app/greeting", store.ReadOptions{})
	must(t, err)
	s.equal("author", entry.Author, "configset:"+s.home+"/app")

	s.apply(s.home, "{apiVersion: v1, kind: ConfigMap, metadata: {name: app}, data: {GREETING: manual, MORE: x}}")
	s.awaitData(export, "GREETING:hi]")
	must(t, s.api.Delete(t.Context(), configMapOf(export)))
	s.awaitData(export, "GREETING:hi]")
	s.equal("changes", s.field(export, "status.changes"), 2)

	_, err = s.store.AttachSchema(t.Context(), s.home, "app/db-",
		[]byte(`{"properties": {"size": {"maximum": 64}}}`), store.SchemaOptions{})
	must(t, err)
	before := s.revision()
	s.await(s.apply(s.home, strings.NewReplacer("8}", "800}", ": hi", ": bad").Replace(set)),
		"SchemaViolation", "app/db-pool.json", "/size")
	s.equal("revision", s.revision(), before)

	s.await(s.apply(s.home, set), "Synced")
	for _, key := range []string{"app/greeting", "app/stray", "apple"} {
		s.put(s.home, key, "manual")
	}
	s.drop(s.home, "app/db-pool.json")
	s.awaitKeys(s.home, `app/db-pool.json={"size": 8} app/greeting=hi apple=manual`)
	eventually(t, "DriftCorrected", func() string {
		var events eventsv1.EventList
		must(t, s.api.List(t.Context(), &events, client.InNamespace(s.home)))
		return events.String()
	})
}

func TestNamespaceIsolation(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.put(s.pay, "db/url", "secret")
	write, read := "namespace: "+s.pay+", prefix: db/, data: {url: shop}, retention: {whenDeleted: Delete}",
		"source: {prefix: db/, namespace: "+s.pay+"}"
	for mode, local := range map[access.Mode]string{
		access.Open: "Synced", access.Report: "Synced", access.Enforced: "Forbidden",
	} {
		s.protect(s.pay, mode)
		s.remove(s.await(s.set(s.shop, string(mode), write), "Forbidden", "configsets:"+s.shop, "access edit "+s.pay))
		s.awaitData(s.await(s.export(s.shop, string(mode), read), "Forbidden"), "not found")
		s.await(s.export(s.home, string(mode), read), local)
		s.awaitKeys(s.pay, "db/url=secret")
	}
	s.protect(s.pay, access.Open, access.Read)
	export := s.await(s.export(s.shop, "db", read), "Synced")
	s.await(s.export(s.shop, "layer", "format: JSON, source: {prefix: db/, overlays: [keys/], namespace: "+s.pay+"}"),
		"Forbidden")
	older := s.await(s.set(s.shop, "db", write), "Forbidden")
	s.remove(s.await(s.set(s.pay, "db", "prefix: db/, data: {url: pay}"), "Synced"))

	s.protect(s.pay, access.Open, access.Read, access.Write)
	s.await(older, "Synced")
	s.awaitData(export, "url:shop")
	younger := s.await(s.set(s.pay, "db", "prefix: db/, data: {url: pay}"), "PrefixTaken", s.shop+"/db")
	s.protect(s.pay, access.Open)
	s.await(younger, "Synced")
	s.awaitData(s.await(export, "Forbidden"), "url:shop")

	s.allow("[" + s.pay + "]")
	s.await(export, "NamespaceNotAllowed")
	s.await(s.set(s.shop, "own", "prefix: db/, data: {a: b}"), "NamespaceNotAllowed")
	s.patchStatus(s.cluster, `{"store": {"featureLevel": 8}}`)
	s.await(younger, "ClusterTooOld")
}

func TestConfigSetPrefixOwnership(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	twins := []string{"a", "b", "c", "d"}
	for _, name := range twins {
		s.set(s.shop, name, "prefix: db/, data: {owner: "+name+"}")
	}
	before := s.revision()
	s.operate(quick, false)
	eventually(t, "1 3", func() (all string) {
		for _, name := range twins {
			all += s.field(s.set(s.shop, name, "prefix: db/, data: {owner: "+name+"}"), "status.conditions")
		}
		return fmt.Sprint(strings.Count(all, "Synced"), strings.Count(all, "PrefixTaken status:False type:Ready"))
	})
	s.equal("revision after four claims", s.revision(), before+1)

	for key, value := range map[string]string{
		"db/a": "010", "db/on": "no\r\n", "db/x/raw": "\xff", "db/empty": "", "dbx": "1",
	} {
		s.put(s.pay, key, value)
	}
	before = s.revision()
	s.remove(s.await(s.set(s.pay, "db", "prefix: db/, data: {a: b}, retention: {whenDeleted: Delete}"),
		"KeysInTheWay", "db/on"))
	s.remove(s.await(s.apply(s.pay, output(t, s.bin+"/conclave", "--endpoint=http://"+s.address, "export", s.pay,
		"--prefix=db/", "--format=configset", "--name=db", "--raftcluster="+s.home+"/cfg")), "Synced"))
	s.equal("revision after adopting and retaining", s.revision(), before)

	const spec = "prefix: db/, data: {a: b}, retention: {whenDeleted: Delete}"
	s.await(s.set(s.pay, "db", `prefix: db/, data: {a: b, "on": b, x/raw: b, empty: b}`), "Synced")
	s.await(s.set(s.pay, "db", spec), "Synced")
	set := s.await(s.set(s.pay, "db", spec+", reconcilePolicy: Paused"), "SyncPaused")
	s.put(s.pay, "db/manual", "1")
	s.awaitIdle(set)
	s.patchStatus(set, "null")
	s.await(s.set(s.pay, "db", spec), "KeysInTheWay")
	s.awaitKeys(s.pay, "db/a=b db/manual=1 dbx=1")
	s.drop(s.pay, "db/manual")
	s.remove(s.await(s.set(s.pay, "db", spec), "Synced"))
	s.awaitKeys(s.pay, "dbx=1")

	set = s.await(s.set(s.pay, "db", spec), "Synced")
	s.remove(s.cluster)
	s.remove(s.await(set, "ClusterMissing"))
}

func TestExportAfterFailedReads(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	set := s.await(s.set(s.pay, "db", "prefix: db/, data: {a: b}, retention: {whenDeleted: Delete}"), "Synced")
	export := s.await(s.export(s.pay, "db", "source: {prefix: db/}"), "Synced")
	foreign := s.apply(s.pay, "{apiVersion: v1, kind: ConfigMap, metadata: {name: theirs, labels: {conclave.dev/export: theirs}}, data: {c: d}}")
	version := foreign.GetResourceVersion()
	s.await(s.export(s.pay, "theirs", "source: {prefix: db/}"), "ConfigMapTaken")
	before := s.revision()
	s.killNodes()
	s.awaitIdle(s.await(set, "StoreUnavailable"), s.await(export, "StoreUnavailable"))
	s.awaitData(export, "map[a:b]")
	s.awaitMetric(s.pay, "configexport/db=0 configexport/theirs=0 configset/db=0")
	s.startNodes()
	s.await(set, "Synced")
	s.awaitMetric(s.pay, "configexport/db=1 configexport/theirs=0 configset/db=1")
	s.equal("revision after the outage", s.revision(), before)

	s.remove(set)
	s.await(export, "SourceEmpty")
	s.awaitMetric(s.pay, "configexport/db=0 configexport/theirs=0")
	s.put(s.pay, "db/x/y", "1")
	s.awaitData(s.await(export, "RenderFailed", "x/y"), "map[a:b]")
	s.equal("version of the foreign ConfigMap", s.field(foreign, "metadata.resourceVersion"), version)
}

func TestExportFormatsLayersAndReleases(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.await(s.set(s.pay, "base", `prefix: app/base/, data: {a.json: '{"x":1,"z":1}', b: "it's"}`), "Synced")
	s.remove(s.await(s.set(s.pay, "prod", `prefix: app/prod/, data: {a.json: '{"z":2}'}`), "Synced"))
	const source = "source: {prefix: app/base/, overlays: [app/prod/]"
	for _, c := range [][2]string{
		{"Files", `map[a.json:{"x":1,"z":2} b:it's]`},
		{"Env, names: Keep", `map[a_json:{"x":1,"z":2} b:it's]`},
		{"JSON", `map[config.json:{"a.json":{"x":1,"z":2},"b":"it's"}`},
		{"YAML, fileName: app.yml", "map[app.yml:"},
		{"Properties", "map[config.properties:a.json="},
		{"Dotenv", `B="it's"`},
		{"EnvFile", "B=it's"},
	} {
		s.awaitData(s.await(s.export(s.pay, "live", source+"}, format: "+c[0]), "Synced"), c[1])
	}
	pinned := s.await(s.export(s.pay, "pinned", source+", release: v1}"), "StoreRefused", "v1")
	_, err := s.store.MakeRelease(t.Context(), s.pay, "v1", store.MakeReleaseOptions{Prefix: "app/"})
	must(t, err)

	fallback := s.await(s.export(s.pay, "live", source+"}, format: JSON, fallback: true"), "Synced")
	encoded := s.field(configMapOf(fallback), "data.fallback")
	s.put(s.pay, "unrelated", "1")
	s.awaitIdle(s.await(pinned, "Synced"), fallback)
	s.equal("fallback", s.field(configMapOf(fallback), "data.fallback"), encoded)

	s.drop(s.pay, "app/prod/a.json")
	s.await(fallback, "SourceEmpty", "app/prod/")
	s.awaitData(s.await(s.export(s.pay, "pinned", source+", release: v1}, format: EnvFile"), "Synced"),
		`A_JSON={"x":1,"z":2}`)
	s.put(s.pay, "app/prod/ld_preload", "x")
	for _, format := range []string{"Env", "Dotenv", "EnvFile"} {
		s.await(s.export(s.pay, "live", source+"}, format: "+format), "RenderFailed", "LD_PRELOAD")
	}
}

func TestExportRestartsEachWorkloadKind(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	for _, kind := range []string{"Deployment", "StatefulSet", "DaemonSet"} {
		name := strings.ToLower(kind)
		workload := s.apply(s.home, `{apiVersion: apps/v1, kind: `+kind+`, metadata: {name: app}, spec: {selector: {matchLabels: {a: b}},
			template: {metadata: {labels: {a: b}}, spec: {containers: [{name: app, image: app}]}}}}`)
		s.put(s.home, name+"/a", "1")
		export := s.await(s.export(s.home, name, "source: {prefix: "+name+"/}, restart: [{kind: "+kind+", name: app}]"),
			"Synced")
		s.put(s.home, name+"/a", "2")
		eventually(t, name+":2-", func() string { return s.field(workload, "spec.template.metadata.annotations") })
		s.await(export, "Synced")
		s.equal("generation of the "+kind, s.field(workload, "metadata.generation"), 2)
	}
}

func TestExportReportsRefusedRestarts(t *testing.T) {
	tier.Long(t)
	for mayRestart, want := range map[bool]string{false: "rbac.restartWorkloads", true: "forbidden"} {
		s := sharedKube(t).newFixture(t, 1)
		s.operate(quick, mayRestart)
		app := s.sample("configexport.yaml")
		deployment, export := s.apply(s.home, app[1]), s.apply(s.home, app[0])
		for _, value := range []string{"1", "2"} {
			s.put(s.home, "app/a", value)
			s.awaitData(export, "A:"+value)
		}
		s.await(export, "RestartFailed", want)
		s.equal("generation", s.field(deployment, "metadata.generation"), 1)
		if mayRestart {
			s.grant("restart-rules.yaml")
			s.awaitIdle(s.await(export, "Synced"))
			s.equal("generation", s.field(deployment, "metadata.generation"), 2)
		}
	}
}
