package protect

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

var (
	settings           = Settings{Name: "shop", RaftCluster: "cfg"}
	postRenderSettings = Settings{Name: "shop", RaftCluster: "cfg", PostRender: true}
)

const small = `{apiVersion: v1, kind: ConfigMap, metadata: {name: files}, data: {a: b}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2,
  template: {metadata: {}, spec: {containers: [{args: []}], volumes: [{configMap: {name: files}}]}}}}
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func planOf(text string, s Settings) (*Plan, error) {
	m := new(Manifests)
	if err := m.Add("input", []byte(text)); err != nil {
		return nil, err
	}
	return NewPlan(m, s)
}

// outcome describes a plan or its error.
func outcome(text string, s Settings) string {
	plan, err := planOf(text, s)
	if err != nil {
		return err.Error()
	}
	for i := range plan.Findings {
		plan.Findings[i].Notes = nil // TestPlanNotes covers them.
	}
	return fmt.Sprint(plan.Findings, plan.Warnings, plan.Patches)
}

func edited(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(small) }

func withClaim(mode, replicas, readOnly string) string {
	pod := edited("replicas: 2", "replicas: "+replicas, "args: []", "volumeMounts: [{name: v, readOnly: "+readOnly+"}]",
		"volumes: [", "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}, ")
	return pod + "---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [" + mode + "]}}"
}

type outcomeCase struct{ input, want string }

func checkOutcomes(t *testing.T, cases []outcomeCase) {
	t.Helper()
	for _, c := range cases {
		if got := outcome(c.input, settings); !strings.Contains(got, c.want) {
			t.Errorf("%.400s\ngot %.400s\nwant %s", c.input, got, c.want)
		}
	}
}

func TestEachObjectIsProtectedOrSaysWhyNot(t *testing.T) {
	const protected = "[Deployment/web: protected with a trial] []"
	configMap, deployment, _ := strings.Cut(small, "---")
	var manyUsers strings.Builder
	for i := range maxRestarts + 1 {
		manyUsers.WriteString("---" + strings.ReplaceAll(deployment, "web", fmt.Sprint("web", i)))
	}
	checkOutcomes(t, []outcomeCase{
		{small, protected},
		{"\ufeff---\r\n# empty\r\n---\r\n" + edited("\n", "\r\n"), protected},
		{"{kind: List, items: [" + edited("---", ",") + "]}", protected},
		{edited("a: b", "8080: b"), protected},
		{edited("name: files}, ", "name: files, namespace: pay}, "), protected},
		{edited("volumes: [", "volumes: [null, "), "/volumes/1/configMap/name files files-live"},
		{edited("files", strings.Repeat("x", 70)), " " + strings.Repeat("x", 51) + "-"},

		{edited("Deployment", "DaemonSet"), "without a trial, because a DaemonSet"},
		{edited("replicas: 2", "strategy: {type: Recreate}"), "without a trial, because its strategy is Recreate"},
		{edited("replicas: 2", "strategy: {rollingUpdate: {maxSurge: 0}}"), "maxSurge is 0"},
		{edited("replicas: 2", "strategy: {rollingUpdate: {maxSurge: 100%}}"), protected},
		{withClaim("ReadWriteOncePod", "1", "true"), "without a trial, because its claim data"},
		{withClaim("ReadWriteOnce", "1", "false"), "without a trial, because its only pod writes"},
		{withClaim("ReadWriteOnce", "1", "true"), protected},
		{withClaim("ReadWriteOnce", "2", "false"), protected},
		{edited("replicas: 2", "replicas: 0"), protected},
		{edited("apps/", "batch/", "Deployment", "Job"), "Job/web: not protected"},

		{edited("a: b", ""), protected},
		{edited(" data:", " immutable: true, data:"), "files: it is immutable"},
		{edited("files", "files-3f9a01bc"), "its name ends in a hash"},
		{edited("files", "pr-3f9a01bc", "web", "pr-3f9a01bc-web"), "protected with a trial"},
		{edited("files", "kube-root-ca.crt"), "Kubernetes writes it"},
		{edited("name: web", "name: web, ownerReferences: [{kind: Kafka, name: bus}]"), "Kafka/bus owns it"},
		{edited("name: web", "generateName: web-"), "web-: not protected, because it has no fixed name"},
		{edited("args: []", "args: [--spring.config.name=files]"), protected},
		{small + "---\n" + configMap, protected},
		{small + "---\napiVersion: v1\nkind: Service\nkind: Secret", "line 8: a second kind"},
		{"a: &a [*a, *a]", "aliases expand to more than"},
		{edited("name: files}, ", "name: files, annotations: {helm.sh/hook: test}}, "), "files: it is a hook"},
		{edited("args: []", "args: [--configmap=$(NS)/files]"), "through the API"},
		{edited("args: []", "args: [--watch-config, --config-map, files]"), "through the API"},
		{edited("args: []", "args: [files, --name=files, --config=/etc/files]"), protected},
		{deployment, "files: it isn't among the manifests"},
		{configMap + manyUsers.String(), "17 workloads use it"},
		{small + "---\n" + strings.ReplaceAll(configMap, "files", "files-live"), "has the name of its copy"},

		{edited("metadata: {}", "metadata: {annotations: {checksum/config: a, checksum/secret: b, config-hash: c, git-sha: d, rollme: e}}"),
			"removes checksum/config, config-hash] []"},
		{edited("metadata: {}", "metadata: {annotations: {checksum/config: a}}",
			"volumes: [", "volumes: [{secret: {secretName: s}}, "), "uses Secret/s from outside the manifests"},
		{edited("volumes: [", "volumes: [{configMap: {name: other}}, "), "no trial: other"},
		{edited("volumes: [", "volumes: [{configMap: {name: kube-root-ca.crt}}, "), protected},
		{edited("volumes: [", "volumes: [{configMap: {name: openshift-service-ca.crt}}, "), protected},
		{edited("name: web", `name: web, annotations: {reloader.stakater.com/auto: "true"}`), "Reloader restarts it"},
	})
}

func TestPlanWithoutReplicas(t *testing.T) {
	input := edited("replicas: 2", "replicas: 0")
	plan, err := planOf(input, settings)
	must(t, err)
	if got, want := plan.Findings[0].String(), "it tries no change"; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

// manualUpdates maps each field that stops a rolling update to the reason in its finding.
var manualUpdates = map[string]string{
	"paused: true":                                    "it is paused",
	"updateStrategy: {type: OnDelete}":                "its strategy is OnDelete",
	"updateStrategy: {rollingUpdate: {partition: 1}}": "its update has a partition",
}

func TestPlanWithManualUpdate(t *testing.T) {
	for field, reason := range manualUpdates {
		input := edited("replicas: 2", field)
		plan, err := planOf(input, settings)
		must(t, err)
		want := "protected without a trial, because " + reason + "\n  it gives no verdict"
		if got := plan.Findings[0].String(); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestPlanRejectsInput(t *testing.T) {
	configMap, deployment, _ := strings.Cut(small, "---")
	var manyConfigMaps strings.Builder
	for i := range maxConfigMaps + 1 {
		manyConfigMaps.WriteString("---\n" + edited("web", fmt.Sprint("web", i), "files", fmt.Sprint("files", i)))
	}
	checkOutcomes(t, []outcomeCase{
		{"", "input has no manifests"},
		{"Error: no such chart", "line 1: this is no Kubernetes manifest"},
		{small + "---\n- a list", "line 6: this is no Kubernetes manifest"},
		{"a: [", "helm template"},
		{edited("replicas: 2", "replicas: two"), "malformed (line 3"},
		{configMap, "nothing to protect"},
		{small + "---" + deployment, "Deployment/web twice"},
		{small + "---\n" + strings.Replace(configMap, "a: b", "a: c", 1), "ConfigMap/files twice"},
		{edited("files", "files-7g4h9mk2tb"), "kustomize's hash"},
		{edited("files}}]", "files-live}}]"), "before protect changed them"},
		{manyConfigMaps.String(), "these are 65, 66 and"},
		{edited("a: b", "a: "+strings.Repeat("x", maxBytes)), "--skip files"},
	})
}

func TestSettingsSelectObjects(t *testing.T) {
	in := func(namespace string) string {
		return edited("metadata: {name", "metadata: {namespace: "+namespace+", name")
	}
	for want, s := range map[string]Settings{
		"span the Kubernetes namespaces a, b":                 {},
		"it is in namespace a Deployment/web: protected with": {Namespace: "b"},
		"--skip names it":     {Namespace: "a", Skip: []string{"files"}},
		`no ConfigMap "typo"`: {Namespace: "a", Skip: []string{"typo"}},
	} {
		if got := outcome(in("a")+"---\n"+in("b"), s); !strings.Contains(got, want) {
			t.Errorf("%+v: got %s, want %s", s, got, want)
		}
	}
}

func TestPlanNamespace(t *testing.T) {
	other := func(namespace string) string {
		return "---\n" + edited("metadata: {name", "metadata: {namespace: "+namespace+", name",
			"web", "agent", "files", "more")
	}
	const bareAgent = "---\n{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent, namespace: monitoring}}"
	for _, c := range []struct{ input, want string }{
		{small + bareAgent, ""},
		{small + other("kube-system"), ""},
		{other("shop") + other("kube-system"), "shop"},
		{other("kube-system"), "kube-system"},
		{edited("name: web", "name: web, namespace: shop") + other("null"), "shop"},
	} {
		plan, err := planOf(c.input, settings)
		must(t, err)
		if plan.Namespace != c.want {
			t.Errorf("%s\ngot namespace %q, want %q", c.input, plan.Namespace, c.want)
		}
	}
	if got, want := outcome(small+other("shop"), settings), "with --namespace"; !strings.Contains(got, want) {
		t.Errorf("ambiguous namespace: got %q, want %q", got, want)
	}
}

func TestPlanChecksums(t *testing.T) {
	removed := []string{
		"checksum/config", "checksum/configmap-env", "checksum/cm", "configHash", "configchecksum",
		"checksum/config.yaml", "cert-manager.io/config-sha256", "hooks-hash", "checksum/hooks-config", "restart",
	}
	kept := []string{
		"checksum", "rollme", "git-sha", "checksum/credentials", "checksum/db-password", "checksum/tls",
		"secret/checksum", "checksum/config-secret", "checksum/db-config", "checksum/external-config", "checksum/conf",
	}
	annotations := strings.Join(slices.Concat(removed, kept), ": a, ") + ": a, prometheus.io/scrape: a"
	s := settings
	s.KeepChecksums = []string{"checksum/conf", "typo"}
	s.RemoveChecksums = []string{"restart"}
	plan, err := planOf(edited("files", "web-hooks", "metadata: {}", "metadata: {annotations: {"+annotations+"}}",
		"volumes: [", "volumes: [{secret: {secretName: web-db}}, {configMap: {name: external}}, "), s)
	must(t, err)
	slices.Sort(removed)
	slices.Sort(kept)
	if got := plan.Findings[0]; !slices.Equal(got.Checksums, removed) || !slices.Equal(got.KeptChecksums, kept) {
		t.Errorf("got %v removed and %v kept, want %v and %v", got.Checksums, got.KeptChecksums, removed, kept)
	}
	if got := fmt.Sprint(plan.Warnings); !strings.Contains(got, `"typo"; correct --keep-checksum`) {
		t.Errorf("got the warnings %s, want one for the unknown annotation", got)
	}
}

func TestPlanNotes(t *testing.T) {
	const checksum, probe = "annotations: {checksum/config: a}", "readinessProbe: {tcpSocket: {port: 80}}"
	for _, c := range []struct{ metadata, container, want string }{
		{checksum, "", "no readiness probe"},
		{"", probe, "will now restart"},
		{"annotations: {checksum/config: a, rollme: b}", probe, "keeps rollme"},
		{checksum + ", labels: {config-hash: a}", probe, "label config-hash"},
		{checksum, probe + ", env: [{name: CONFIG_HASH, value: " + strings.Repeat("a", 64) + "}]",
			"variable CONFIG_HASH"},
	} {
		plan, err := planOf(edited("metadata: {}", "metadata: {"+c.metadata+"}", "args: []", c.container), settings)
		must(t, err)
		if got := plan.Findings[0]; len(got.Notes) != 1 || !strings.Contains(got.String(), c.want) {
			t.Errorf("got %q, want one note with %q", got, c.want)
		}
	}
}
