package kube

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// team is a namespace with the samples of ConfigSet, ConfigExport and the agent. Their
// store is the production sample in another namespace.
type team struct {
	*fixture
	store *fixture
	seen  *observations
	// ownCA is the certificate of the CA that the store's owner brought.
	ownCA string
	// set and commit are the ConfigSet's name and the number of its content in git.
	set    string
	commit int
	// revisions maps a commit to the revision that first held it. An export keeps that
	// revision through a restore, because its content doesn't change.
	revisions map[int]int64
}

// deliverThroughLosses changes the team's configuration through drains, renames and a total loss. Below the
// release tier, it drains one node and renames once.
func (s *suite) deliverThroughLosses(t *testing.T) {
	s.allowRestarts(t)
	m := &team{fixture: s.newFixture(t, "team"), store: s.newFixture(t, "store"), set: "app", revisions: map[int]int64{}}
	location, secrets := m.store.startS3()
	secrets += "\n---\n" + m.newCA()
	sample := m.edit(m.store.sample(location), "# tls: {", "tls: {", "\n  encryption:",
		"\n  configFrom: {namespaces: ["+m.namespace+"]}\n  encryption:")
	m.store.create(secrets, sample)
	m.create()
	m.seen = m.recordObservations()
	t.Cleanup(func() { t.Log(m.seen.commits()) })
	m.checkCluster()
	m.store.grant()
	m.store.put("/v1/access/"+m.namespace,
		`{"rules": [{"who": ["serviceaccount:`+m.namespace+`/reader"], "may": ["read"], "keys": ["app/"]}]}`)
	m.push("")
	m.create(m.exportAndApp(), m.agent())
	m.checkDelivery()
	m.store.backUpNow("now")
	m.store.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")

	for node := range tier.Size(1, 3) {
		m.drain(fmt.Sprint("node", node+1))
	}
	m.rename("app-v2", false)
	if tier.Full() {
		m.rename("app-v3", true)
	}
	m.recreateExport()
	m.loseAndRestore(secrets, m.store.withRestore(sample, ""))

	m.push("")
	m.checkDelivery()
	commits, _ := m.seen.commits()
	for _, observer := range []string{"app", "reader", "configmap/app", "configmap/reader-fallback"} {
		if got := commits[observer]; len(got) == 0 || got[0] != 1 || got[len(got)-1] != m.commit {
			t.Errorf("%s saw the commits %v, want 1 to %d", observer, got, m.commit)
		}
	}
}

// newCA returns the manifest of the sample's CA Secret.
func (m *team) newCA() string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	m.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "shop"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(5, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	m.must(err)
	private, err := x509.MarshalECPrivateKey(key)
	m.must(err)
	m.ownCA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
	return secretManifest("cfg-own-ca", fmt.Sprintf("tls.crt: %q, tls.key: %q",
		m.ownCA, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private})))
}

// remoteSample returns a sample that names the store's namespace.
func (m *team) remoteSample(name string, edits ...string) string {
	return m.configSample(name, append(edits, "{name: cfg}", "{name: cfg, namespace: "+m.store.namespace+"}")...)
}

// report returns a shell command that sends a content to the observations' server, and prints it.
func (m *team) report(observer, content string) string {
	return fmt.Sprintf(`curl -sS --retry 20 --retry-all-errors --data-binary "%s" %s/%s`, content, m.seen.url, observer)
}

func (m *team) exportAndApp() string {
	return m.remoteSample("configexport.yaml", `echo "$GREETING $DB_POOL_JSON"`,
		m.report("app", "$DROPPED$DB_POOL_JSON $GREETING"))
}

func (m *team) agent() string {
	service := "cfg." + m.store.namespace + ".svc"
	return m.remoteSample("agent.yaml", `echo "$new"`, m.report("reader", "$new"), "sleep 1", "sleep 0.2",
		"https://cfg:", "https://"+service+":", "cfg.shop.svc", service)
}

// configSet returns the ConfigSet as git has it, with further lines of its spec.
func (m *team) configSet(spec string) string {
	data := fmt.Sprint("greeting: commit-", m.commit)
	if m.commit == 1 {
		data += "\n    dropped: obsolete"
	}
	return m.remoteSample("configset.yaml", "greeting: hello", data, "\n  name: app", "\n  name: "+m.set,
		"\n  prefix:", "\n  retention: {whenDeleted: Delete}\n  "+spec+"\n  prefix:")
}

// push makes the next commit and applies it.
func (m *team) push(spec string) {
	m.commit++
	m.create(m.configSet(spec))
}

// awaitReady waits until a ConfigSet's or ConfigExport's Ready has a reason, at a revision or later.
func (m *team) awaitReady(object client.Object, status *v1.SyncStatus, name, reason string, revision int64) {
	m.t.Helper()
	m.await(m.t, fmt.Sprintf("%T %s to be %s at revision %d", object, name, reason, revision),
		commandTimeout, func(ctx context.Context) (bool, any) {
			time.Sleep(2 * pollInterval)
			if err := m.client.Get(ctx, client.ObjectKey{Namespace: m.namespace, Name: name}, object); err != nil {
				return false, err
			}
			ready := meta.FindStatusCondition(status.Conditions, v1.ConditionReady)
			return ready != nil && ready.Reason == reason && ready.ObservedGeneration == object.GetGeneration() &&
				status.Revision >= revision, *status
		})
}

func (m *team) awaitSet(name, reason string) (revision int64) {
	m.t.Helper()
	var set v1.ConfigSet
	m.awaitReady(&set, &set.Status.SyncStatus, name, reason, 0)
	return set.Status.Revision
}

func (m *team) awaitExport(name, reason string, revision int64) {
	m.t.Helper()
	var export v1.ConfigExport
	m.awaitReady(&export, &export.Status.SyncStatus, name, reason, revision)
}

func (m *team) expectCommit(what, content string) {
	m.t.Helper()
	if commitOf(content) != m.commit {
		m.t.Fatalf("the status says Synced at commit %d, but %s has %q", m.commit, what, content)
	}
}

// checkDelivery waits until each status says Synced, and at once compares the content
// with git. It then waits for the applications, and checks all observations.
func (m *team) checkDelivery() {
	m.t.Helper()
	revision := m.awaitSet(m.set, v1.ReasonSynced)
	revision = cmp.Or(m.revisions[m.commit], revision)
	m.revisions[m.commit] = revision
	for member := range m.store.members {
		m.expectCommit("the store",
			m.store.request(member, m.store.adminToken, "GET /v1/render/"+m.namespace+"?prefix=app/", ""))
	}
	for _, name := range []string{"app", "reader-fallback"} {
		m.awaitExport(name, v1.ReasonSynced, revision)
		m.expectCommit("ConfigMap "+name, m.ctl("get", "configmap", name, "--output=jsonpath={.data}"))
	}
	m.awaitApplications()
}

func (m *team) awaitApplications() {
	m.t.Helper()
	dropped := ""
	if m.commit == 1 {
		dropped = "obsolete"
	}
	m.awaitPods("app", fmt.Sprintf(`true %s{"size": 8} commit-%d`, dropped, m.commit))
	m.awaitPods("reader", fmt.Sprint("true greeting: commit-", m.commit))
	_, err := m.seen.commits()
	m.must(err)
}

// readyMembers maps each Kubernetes node with a ready member to that member's address.
func (m *team) readyMembers(ctx context.Context) map[string]string {
	var pods corev1.PodList
	_ = m.client.List(ctx, &pods, client.InNamespace(m.store.namespace),
		client.MatchingLabels{v1.LabelCluster: sampleCluster})
	addresses := map[string]string{}
	for _, pod := range pods.Items {
		if podReady(&pod) {
			addresses[pod.Spec.NodeName] = pod.Status.PodIP
		}
	}
	return addresses
}

// checkCluster waits until the status says AllGood, and at once compares the placement and the CAs.
func (m *team) checkCluster() v1.RaftClusterStatus {
	m.t.Helper()
	status := m.store.connect()
	if nodes := m.readyMembers(m.t.Context()); len(nodes) != 3 || status.Voters != 3 ||
		!meta.IsStatusConditionFalse(status.Conditions, v1.ConditionQuorumAtRisk) {
		m.t.Fatalf("ready members are on %v, and the status is %+v", nodes, status)
	}
	if !strings.Contains(m.store.ca, m.ownCA) {
		m.t.Errorf("the bundle lacks the own CA:\n%s", m.store.ca)
	}
	m.awaitField("configmap/cfg-ca", ".data.ca\\.crt", m.ownCA)
	return status
}

// drain delivers a commit while a node is drained, and then gives the node back.
func (m *team) drain(node string) {
	m.t.Cleanup(func() { _, _ = m.try(context.WithoutCancel(m.t.Context()), "", "kubectl", "uncordon", node) })
	m.ctl("drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=110s")
	status := m.store.awaitReason(v1.ConditionMembersReady, v1.ReasonUnschedulable, "")
	nodes := m.readyMembers(m.t.Context())
	if len(nodes) != 2 || nodes[node] != "" || status.ReadyReplicas != 2 ||
		meta.IsStatusConditionTrue(status.Conditions, v1.ConditionReady) {
		m.t.Fatalf("with %s drained, ready members are on %v, and the status is %+v", node, nodes, status)
	}
	m.await(m.t, "QuorumAtRisk with "+node+" drained", settleTimeout, func(context.Context) (bool, any) {
		conditions := m.store.awaitReason(v1.ConditionMembersReady, v1.ReasonUnschedulable, "").Conditions
		return meta.IsStatusConditionTrue(conditions, v1.ConditionQuorumAtRisk), conditions
	})
	m.store.members = nil
	for _, address := range nodes {
		m.store.members = append(m.store.members, address)
	}
	m.awaitApplications()
	m.push("")
	m.checkDelivery()
	m.ctl("uncordon", node)
	m.checkCluster()
}

// rename creates the successor and prunes the old ConfigSet, in one commit. A successor
// that names its predecessor is Synced before the pruning.
func (m *team) rename(name string, replaces bool) {
	old := m.set
	m.set = name
	if replaces {
		m.push("replaces: " + old)
		m.checkDelivery()
		m.awaitSet(old, v1.ReasonReplaced)
	} else {
		m.push("")
		m.awaitSet(name, v1.ReasonPrefixTaken)
	}
	m.ctl("delete", "configset", old)
	m.checkDelivery()
}

func (m *team) appGeneration() string {
	return m.ctl("get", "deployment/app", "--output=jsonpath={.metadata.generation}/{.spec.template.metadata.annotations}")
}

// recreateExport changes the keys while the ConfigExport is gone, so the new one must
// restart the application.
func (m *team) recreateExport() {
	m.ctl("delete", "configexport", "app", "--cascade=foreground")
	m.push("")
	m.awaitSet(m.set, v1.ReasonSynced)
	m.create(m.exportAndApp())
	m.checkDelivery()
}

// loseAndRestore deletes the store's namespace, and applies the Secrets and manifests
// again. The backup has commit 1.
func (m *team) loseAndRestore(secrets, sample string) {
	before, lost := m.appGeneration(), m.checkCluster()
	m.store.ctl("delete", "namespace", m.store.namespace)
	m.awaitSet(m.set, v1.ReasonClusterMissing)
	m.awaitExport("app", v1.ReasonClusterMissing, 0)
	m.awaitExport("reader-fallback", v1.ReasonClusterMissing, 0)
	if tier.Full() { // New pods start without the store.
		m.ctl("delete", "pods", "--all")
	}
	m.awaitApplications()

	began, stop := time.Now(), m.pollMembers()
	m.store.create(secrets, sample)
	m.create(m.configSet(""), m.exportAndApp(), m.agent())
	restored := m.checkCluster()
	m.recordMeasurement("team's store: restore requested -> Ready", time.Since(began))
	if restored.ClusterID == lost.ClusterID || restored.Restore == nil || restored.Restore.Name != lost.Backup.Name {
		m.t.Errorf("cluster %s became %s, from %+v", lost.ClusterID, restored.ClusterID, restored.Restore)
	}
	m.checkDelivery()
	m.recordMeasurement("  reads that members held back", stop())
	m.store.awaitOutput("checkout", "postgres://db")
	if after := m.appGeneration(); after != before {
		m.t.Errorf("the restore changed the Deployment from %s to %s", before, after)
	}
	if events := m.store.ctl("get", "events", "--field-selector=reason=ConfigSetsBehind", "--output=name"); events != "" {
		m.t.Errorf("the ConfigSet did not catch up in time: %s", events)
	}
}

// pollMembers reads the team's keys from each member as soon as its pod has an address. It adds each response to
// the observations, except retryable errors. stop returns how many reads were refused because the ConfigSets had
// not caught up.
func (m *team) pollMembers() (stop func() (held int)) {
	token := strings.TrimSpace(m.ctl("create", "token", "reader", "--audience=cfg."+m.store.namespace+".svc"))
	ctx, cancel := context.WithCancel(m.t.Context())
	var polling sync.WaitGroup
	held := 0
	polling.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(2 * pollInterval) {
			pods, err := m.clientset.CoreV1().Pods(m.store.namespace).List(ctx, metav1.ListOptions{
				LabelSelector: v1.LabelCluster + "=" + sampleCluster,
			})
			for i := 0; err == nil && i < len(pods.Items); i++ {
				if pods.Items[i].Status.PodIP == "" {
					continue
				}
				limited, done := context.WithTimeout(ctx, time.Second)
				reply, err := send(limited, pods.Items[i].Status.PodIP, m.ownCA, token,
					"GET /v1/render/"+m.namespace+"?prefix=app/&consistency=local", "")
				done()
				if strings.Contains(reply, "ConfigSets have caught up") {
					held++
				} else if err == nil && !strings.Contains(reply, `"retryable":true`) {
					m.seen.add("client", reply)
				}
			}
		}
	})
	m.t.Cleanup(polling.Wait)
	return func() int {
		cancel()
		polling.Wait()
		commits, err := m.seen.commits()
		if m.must(err); len(commits["client"]) != 1 || commits["client"][0] != m.commit {
			m.t.Errorf("a client read the commits %v from the restored members, want only %d", commits["client"], m.commit)
		}
		return held
	}
}
