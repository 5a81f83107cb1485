package kube

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

const backupPVC = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: backups}\nspec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"

// stagedPods is a Deployment whose agents, of one version, follow the channel live. Their program prints a
// line at each start.
func (p *fixture) stagedPods(name, version string, replicas int) string {
	return fmt.Sprintf(`
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  replicas: %[3]d
  selector: {matchLabels: {app.kubernetes.io/instance: %[1]s}}
  template:
    metadata: {labels: {app.kubernetes.io/name: staged, app.kubernetes.io/instance: %[1]s}}
    spec:
      serviceAccountName: reader
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: app
        image: conclave-shell:%[2]s
        command: [/conclave, agent, %[4]s, --prefix=app/, --channel=live, --copy=/copy, --on-change=restart, "--endpoint=https://cfg:8443",
          --ca=/credentials/ca.crt, --client-token-file=/credentials/token, --, sh, -c, 'echo "started with $GREETING"; exec sleep 3600']
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        volumeMounts: [{name: credentials, mountPath: /credentials}, {name: copy, mountPath: /copy}]
      volumes:
      - {name: copy, emptyDir: {}}
      - name: credentials
        projected:
          sources:
          - serviceAccountToken: {audience: cfg.%[4]s.svc, path: token}
          - configMap: {name: cfg-ca}
`, name, version, replicas, p.namespace)
}

// stagedExport is the sample export and its Deployment under the name exported, as a plain reader of the channel live.
func (p *fixture) stagedExport(tree string) string {
	return p.sampleFrom(tree, "configexport.yaml", "{prefix: app/}", "{prefix: app/, channel: live}",
		"name: app", "name: exported", "- name: exported", "- name: app")
}

func (p *fixture) awaitStarts(want ...string) {
	p.t.Helper()
	p.awaitHistories("staged", `started with (\w+)`, want)
}

// awaitReaders waits until the leader knows that so many readers of the channel have accepted their document.
func (p *fixture) awaitReaders(accepted int) {
	p.t.Helper()
	p.await(p.t, fmt.Sprint(accepted, " accepted readers"), fixtureTimeout, func(context.Context) (bool, any) {
		time.Sleep(20 * pollInterval)
		reply := p.request(0, p.adminToken, "GET /v1/readers/"+p.namespace+"?channel=live", "")
		return strings.Contains(reply, fmt.Sprint(`"accepted":`, accepted)), reply
	})
}

// clusterWithBackupPVC returns the production sample's RaftCluster. Its backups go to a PVC, and its volumes are
// deleted with it.
func (p *fixture) clusterWithBackupPVC(members int) string {
	cluster, _, _ := strings.Cut(p.sample("claimName: backups"), "\n---")
	return p.edit(cluster, "replicas: 3", fmt.Sprint("replicas: ", members), "size: 1Gi",
		"size: 1Gi\n    retention: {whenDeleted: Delete}")
}

func (p *fixture) deleteCluster() {
	p.t.Helper()
	p.ctl("delete", "raftcluster", sampleCluster)
	p.ctl("wait", "--for=delete", "--timeout=100s", "pvc", "--selector="+v1.LabelCluster+"="+sampleCluster)
}

// restoreWithoutStable restores a backup of v1 when v2 is stable and one pod has v3.
func (s *suite) restoreWithoutStable(t *testing.T) {
	p := s.newFixture(t, "held")
	cluster, commit := p.clusterWithBackupPVC(1), func(greeting string) {
		p.create(p.configSample("configset.yaml", "hello", greeting))
	}
	channel, _, _ := strings.Cut(p.sampleChannel(), "\n  checks:")
	p.create(backupPVC, cluster, channel, "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: reader}")
	commit("v1")
	p.connect()
	p.put("/v1/access/"+p.namespace,
		`{"rules": [{"who": ["serviceaccount:`+p.namespace+`/reader"], "may": ["read"], "keys": ["app/"]}]}`)
	p.awaitChannel(v1.ReasonSynced, "1")
	p.create(p.stagedPods("staged", "e2e", 4), p.stagedExport("../../.."))
	p.awaitStarts("v1", "v1", "v1", "v1")
	p.awaitPods("exported", `true v1 {"size": 8}`)
	p.backUpNow("at-v1")
	p.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")
	commit("v2")
	p.awaitChannel(v1.ReasonSynced, "2")
	commit("v3")
	unchanged := func() {
		t.Helper()
		p.awaitStarts("v1 v2", "v1 v2", "v1 v2", "v1 v2 v3")
		p.awaitPods("exported", `true v2 {"size": 8}`)
		if got := p.ctl("get", "configexport/exported", "--output=jsonpath={.status.changes}"); got != "2" {
			t.Errorf("the export had %s contents, want v1 and v2", got)
		}
	}
	unchanged()

	p.deleteCluster()
	p.create(p.withRestore(cluster, ""))
	message := p.awaitChannel(v1.ReasonStableLost, "3")
	p.connect() // The restored members no longer block all readers.
	for _, pod := range p.podsOf("staged") {
		p.awaitOutput(pod.Name, "the restored store lacks release")
	}
	p.awaitField("configexport/exported", ".status.conditions", "the restored store lacks release")
	unchanged()
	t.Log(p.ctl("get", "conclave"))

	_, command, _ := strings.Cut(message, "run: conclave ")
	command, _, _ = strings.Cut(command, " ;")
	s.run(t, "env", append([]string{"../../../bin/conclave", "--cluster=" + sampleCluster, "--namespace=" + p.namespace},
		strings.Fields(command)...)...)
	p.awaitChannel(v1.ReasonSynced, "3")
	p.awaitStarts("v1 v2 v3", "v1 v2 v3", "v1 v2 v3", "v1 v2 v3")
	p.awaitPods("exported", `true v3 {"size": 8}`)
}

// loseKeySecret deletes the production sample's Secret of keys, then the cluster, and restores it as the manual says.
func (s *suite) loseKeySecret(t *testing.T) {
	p := s.newFixture(t, "keyless")
	cluster := p.clusterWithBackupPVC(3)
	p.create(backupPVC, cluster)
	p.connect()
	p.put("/v1/kv/pay/db/url", `"postgres://db"`)
	p.backUpNow("now")
	p.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")
	awaitEviction := func(allowed bool) {
		t.Helper()
		p.await(t, fmt.Sprint("an eviction to be allowed: ", allowed), fixtureTimeout, func(ctx context.Context) (bool, any) {
			time.Sleep(20 * pollInterval)
			err := p.clientset.PolicyV1().Evictions(p.namespace).Evict(ctx, &policyv1.Eviction{
				ObjectMeta:    metav1.ObjectMeta{Namespace: p.namespace, Name: "cfg-0"},
				DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}},
			})
			return (allowed && err == nil) || (!allowed && apierrors.IsTooManyRequests(err)), err
		})
	}
	awaitEviction(true)
	p.ctl("delete", "secret", "cfg-keys")
	p.awaitReason(v1.ConditionReady, v1.ReasonKeySecretUnusable, "cfg-keys")
	awaitEviction(false)

	p.deleteCluster()
	_, err := p.try(t.Context(), p.withRestore(cluster, ""), "kubectl", "apply", "--filename=-")
	p.must(err)
	p.awaitReason(v1.ConditionReady, v1.ReasonRestoreFailed, "Secret cfg-keys is unusable")
	p.keys = []string{newKey()}
	p.create()
	p.connect()
	p.expect(0, p.adminToken, "GET /v1/kv/pay/db/url", "", "200", "postgres://db")
	if reasons := p.ctl("get", "events", "--output=jsonpath={.items[*].reason}"); strings.Contains(reasons,
		v1.ReasonSettingsTooLarge) {
		t.Errorf("a new cluster had the events %s", reasons)
	}
}
