package kube

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/s3"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// controlPlaneIP is where pods of test/harness/kube reach the test's own network namespace.
const controlPlaneIP = "10.99.0.1"

// startS3 starts a server with a private CA. It returns the backup location, and the
// manifest of its Secret and CA.
func (p *fixture) startS3() (location, credentials string) {
	server := s3.Start(p.t, s3.Options{Host: controlPlaneIP, TLS: true})
	ca, err := os.ReadFile(server.CAFile)
	p.must(err)
	return fmt.Sprintf("s3: {endpoint: %q, bucket: %s, prefix: cfg, secretName: cfg-s3, caConfigMapName: s3-ca}",
			server.Endpoint, s3.Bucket),
		caConfigMap("s3-ca", string(ca)) + "\n---\n" + secretManifest("cfg-s3",
			"AWS_ACCESS_KEY_ID: "+s3.AccessKey+", AWS_SECRET_ACCESS_KEY: "+s3.SecretKey)
}

func secretManifest(name, data string) string {
	return fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: %s}\nstringData: {%s}", name, data)
}

// withRestore enables the sample's restore line, with more fields.
func (p *fixture) withRestore(sample, fields string) string {
	return p.edit(sample, "# bootstrap: {restore: {", "bootstrap: {restore: {"+fields)
}

// fill writes the two versions of the recovery drill, a schema, a quota and a rule.
func (p *fixture) fill() {
	p.grant()
	p.put("/v1/kv/pay/db/url", `"postgres://typo"`)
	p.put("/v1/schemas/pay/limits/", `{"type": "integer"}`)
	p.put("/v1/settings/pay", `{"quotaBytes": 1234567}`)
}

func (p *fixture) backUpNow(job string) {
	p.t.Helper()
	p.ctl("wait", "--for=create", "cronjob/cfg-backup", "--timeout=100s")
	p.ctl("create", "job", "--from=cronjob/cfg-backup", job)
}

// checkRestored waits for the restored cluster and checks all that fill wrote.
func (p *fixture) checkRestored(original v1.RaftClusterStatus, began time.Time) {
	p.t.Helper()
	status := p.connect()
	p.recordMeasurement(p.namespace+": restore requested -> Ready", time.Since(began))
	if status.ClusterID == original.ClusterID || status.Voters != 3 || status.Restore == nil ||
		!strings.HasPrefix(status.Restore.Name, original.ClusterID) {
		p.t.Errorf("cluster %s became %s with %d voters, from %+v",
			original.ClusterID, status.ClusterID, status.Voters, status.Restore)
	}
	p.awaitReason(v1.ConditionEncryptionCurrent, v1.ReasonVolumesEncrypted, fingerprint(p.keys[0]))
	for member := range p.members {
		get := func(path string, parts ...string) { p.expect(member, p.adminToken, "GET "+path, "", "200", parts...) }
		get("/v1/kv/pay/db/url", "postgres://typo")
		get("/v1/history/pay/db/url", `"version":1`, `"version":2`, `"by":"admin"`)
		get("/v1/settings/pay", "1234567")
		get("/v1/access/pay", "/checkout", "db/password")
		get(fmt.Sprint("/v1/watch/pay?from=", original.Backup.Revision), "event: resync")
		p.expect(member, p.adminToken, "PUT /v1/kv/pay/limits/max", `"many"`, "422", "schema_violation")
		p.expect(member, "", "GET /v1/kv/pay/db/url", "", "401")
	}
}

// restoreDeletedNamespace restores a scheduled, encrypted backup with one manifest.
func (s *suite) restoreDeletedNamespace(t *testing.T) {
	p := s.newFixture(t, "lost")
	location, credentials := p.startS3()
	sample := p.sample(location)
	began := time.Now()
	p.create(credentials, sample)
	p.connect()
	s.recordMeasurement("production sample: apply -> Ready", time.Since(began))
	p.fill()
	schedule := "@every 10s"
	if tier.Full() {
		schedule = "* * * * *"
	}
	p.patch(`{"backup":{"schedule":"` + schedule + `"}}`)
	original := p.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")
	if backup := original.Backup; !strings.HasSuffix(backup.Name, ".age") || backup.SizeBytes == 0 {
		t.Errorf("status.backup is %+v", backup)
	}
	token := p.ctl("get", "secret", "cfg-backup-token", "--template={{.data.token | base64decode}}")
	p.expect(0, token, "GET /admin/v1/backup", "", "200")
	p.expect(0, token, "GET /admin/v1/status", "", "40")
	p.expect(0, token, "GET /v1/kv/pay/db/url", "", "401")

	oldAdmin := p.adminToken
	p.ctl("delete", "namespace", p.namespace)
	began = time.Now()
	p.create(credentials, p.withRestore(sample, ""))
	p.checkRestored(original, began)
	p.expect(0, oldAdmin, "GET /v1/kv/pay/db/url", "", "401")
	if log := p.awaitOutput("checkout", "postgres://typo"); strings.Contains(log, "not_found") ||
		strings.Contains(log, "forbidden") {
		t.Errorf("the application saw an empty store:\n%s", log)
	}
}

// restoreBesideOriginal first names a missing backup and removes the field. It then
// restores into a second namespace while the original runs.
func (s *suite) restoreBesideOriginal(t *testing.T) {
	p, drill := s.newFixture(t, "original"), s.newFixture(t, "drill")
	location, credentials := p.startS3()
	p.create(p.edit(credentials, s3.SecretKey, "wrong"), p.sample(location))
	p.connect()
	p.fill()
	p.backUpNow("wrong-key")
	p.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupFailed, "signature")
	p.ctl("delete", "job", "wrong-key")
	p.create(credentials)
	p.backUpNow("now")
	original := p.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")
	p.put("/v1/kv/pay/db/url", `"after the backup"`)

	sample := drill.sample(location)
	drill.create(credentials, drill.withRestore(sample, "name: "+strings.Repeat("f", 32)+", "))
	drill.awaitReason(v1.ConditionAvailable, v1.ReasonRestoreFailed, "no such backup")
	drill.create(sample)
	if status := drill.awaitReason(v1.ConditionAvailable, v1.ReasonRestoreFailed, "was removed"); status.Replicas != 1 ||
		status.ReadyReplicas != 0 {
		t.Errorf("without a backup, %d of %d pods serve", status.ReadyReplicas, status.Replicas)
	}
	began := time.Now()
	drill.create(drill.withRestore(sample, "name: "+original.Backup.Name+", "))
	drill.checkRestored(original, began)
	drill.put("/v1/kv/pay/db/url", `"in the drill"`)

	for i, member := range p.connect().Members {
		p.expect(i, p.adminToken, "GET /v1/kv/pay/db/url", "", "200", "after the backup")
		if member.MemberID != original.Members[i].MemberID {
			t.Errorf("the original's %s was replaced", member.Name)
		}
		log := p.ctl("logs", member.Name)
		for _, address := range drill.members {
			if strings.Contains(log, address+":") {
				t.Errorf("the original's %s heard from the restored member at %s:\n%s", member.Name, address, log)
			}
		}
	}
}

// restoreFromPVC deletes a cluster with its volumes, and restores it from the PVC that holds its backups.
func (s *suite) restoreFromPVC(t *testing.T) {
	p := s.newFixture(t, "claim")
	sample := p.edit(p.sample("claimName: backups"), "size: 1Gi", "size: 1Gi\n    retention: {whenDeleted: Delete}")
	began := time.Now()
	p.create(sample)
	p.connect()
	s.recordMeasurement(p.namespace+": apply -> Ready", time.Since(began))
	p.fill()
	p.ctl("delete", "pod", "--selector", v1.LabelCluster+"="+sampleCluster)
	began = time.Now()
	p.connect()
	s.recordMeasurement(p.namespace+": all pods deleted -> Ready", time.Since(began))
	p.backUpNow("now")
	p.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupFailed, `"backups" not found`)
	p.create("apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: backups}\nspec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}")
	original := p.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")
	p.awaitReason(v1.ConditionVolumesReady, v1.ReasonAllVolumesBound, "data-cfg-2")
	p.ctl("delete", "raftcluster", sampleCluster)
	began = time.Now()
	p.create(p.withRestore(sample, ""))
	p.checkRestored(original, began)
}
