package kube

import (
	"archive/zip"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// closedRows test clusters that name no access mode.
var closedRows = []row{
	{
		name: "declare the rules of the samples", tier: tier.Long,
		needs: anOperator | nodeControl, run: (*suite).declareRules,
	},
	{name: "restore an open store", tier: tier.Long, needs: anOperator | nodeControl, run: (*suite).restoreOpenStore},
}

// declareRules runs two samples on a new cluster. They are refused until the cluster has the rules that their
// comments name, and those restart no member.
func (s *suite) declareRules(t *testing.T) {
	p := s.newFixture(t, "closed")
	cluster := p.configSample("raftcluster.yaml", "replicas: 3", "replicas: 1")
	greeter, reader := p.configSample("application.yaml"), p.configSample("agent.yaml")
	p.create(cluster, p.configSample("configset.yaml"))
	p.connect()
	p.put("/v1/kv/app/greeting", `"welcome"`)
	p.expect(0, "", "GET /v1/kv/app/greeting", "", "401", "{who: [anonymous], may: [read]")
	p.create(greeter, reader)
	before := p.pod(t, p.namespace, "cfg-0").UID

	ruleOf := func(sample string) string {
		rule := regexp.MustCompile(`(?m)^# +(\{who: .*\})$`).FindStringSubmatch(sample)
		if rule == nil {
			t.Fatalf("this sample names no rule:\n%s", sample)
		}
		return rule[1]
	}
	p.create(cluster + "  store: {namespaces: [{name: app, rules: [" + ruleOf(greeter) + "]}, " +
		"{name: " + p.namespace + ", rules: [" + ruleOf(reader) + "]}]}")
	p.awaitOutput("greeter", "welcome")
	p.awaitField("configmap/reader-fallback", ".data", "hello")
	// A change proves that the agent reads from the store, because it may have started from its fallback.
	p.create(p.configSample("configset.yaml", "hello", "howdy"))
	p.awaitPods("reader", "true greeting: howdy")
	p.expect(0, "", "PUT /v1/kv/app/greeting", `"stranger"`, "401")
	if after := p.pod(t, p.namespace, "cfg-0").UID; after != before {
		t.Error("the rules have restarted the member")
	}
}

// fromLevel5Backup is the field with which a RaftCluster starts from the file of storeLevel5Backup.
const fromLevel5Backup = "bootstrap: {restore: {from: {claimName: backups}, name: cfg.backup.gz}}"

// backupUploader is a pod that mounts the PVC for backups.
const backupUploader = `
apiVersion: v1
kind: Pod
metadata: {name: uploader}
spec:
  terminationGracePeriodSeconds: 0
  securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: shell
    image: conclave-curl:e2e
    command: [sleep, "3600"]
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: backups, mountPath: /backups}]
  volumes: [{name: backups, persistentVolumeClaim: {claimName: backups}}]
`

// storeLevel5Backup creates the PVC backups, with the recorded backup of an open store at feature level 5.
func (p *fixture) storeLevel5Backup() {
	p.t.Helper()
	archive, err := zip.OpenReader("../../compat/testdata/backups/level5.zip")
	p.must(err)
	defer archive.Close()
	backup, err := fs.ReadFile(archive, "cfg.backup.gz")
	p.must(err)

	p.ctl("wait", "--for=create", "serviceaccount/default")
	_, err = p.try(p.t.Context(), backupPVC+"\n---"+backupUploader,
		"kubectl", "--namespace", p.namespace, "apply", "--filename=-")
	p.must(err)
	p.ctl("wait", "--for=condition=Ready", "--timeout=100s", "pod/uploader")
	_, err = p.try(p.t.Context(), string(backup), "kubectl", "--namespace", p.namespace,
		"exec", "--stdin", "uploader", "--", "sh", "-c", "cat >/backups/cfg.backup.gz")
	p.must(err)
	p.ctl("delete", "pod/uploader")
}

// restoreOpenStore restores an open store's backup into a RaftCluster that names no mode. The store must stay
// readable, and the status must ask for a mode.
func (s *suite) restoreOpenStore(t *testing.T) {
	p := s.newFixture(t, "restored")
	p.create()
	p.storeLevel5Backup()
	p.create(smallCluster(sampleCluster, "replicas: 3, "+fromLevel5Backup))
	p.awaitReason(v1.ConditionReady, v1.ReasonAccessUndeclared, "mode")
	p.awaitLevel(9, sampleCluster)
	expectReadable := func() {
		t.Helper()
		for _, member := range []string{"cfg-0", "cfg-1", "cfg-2"} {
			keys, err := requestPod(t.Context(), p.pod(t, p.namespace, member), http.MethodGet, "/v1/keys/saved", nil)
			if err != nil || !strings.Contains(string(keys), `"key"`) {
				t.Errorf("without credentials, %s lists %.200q, %v; want the backup's keys", member, keys, err)
			}
		}
	}
	expectReadable()

	p.patch(`{"access": {"mode": "Open"}}`)
	p.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	expectReadable()
	p.ctl("delete", "raftcluster", sampleCluster)
}
