package kube

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// marker is part of every value that must not be readable on a volume.
const marker = "hunter2marker"

func newKey() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // It never fails.
	return base64.StdEncoding.EncodeToString(key)
}

func fingerprint(key string) string {
	raw, _ := base64.StdEncoding.DecodeString(key)
	return fmt.Sprintf("%.8x", sha256.Sum256(raw))
}

// encryptAndDeliverPassword encrypts a running cluster and rotates its key, under load.
// Then it runs config/samples/password.yaml.
func (s *suite) encryptAndDeliverPassword(t *testing.T) {
	s.allowRestarts(t)
	p := s.newFixture(t, "encrypted")
	cluster, _, _ := strings.Cut(p.configSample("production.yaml"), "\n  encryption:")
	p.create(cluster)
	p.connect()
	p.put("/v1/kv/pay/db/url", `"`+marker+`"`)
	stop := p.keepWriting()

	p.patch(`{"encryption": {"secretName": "misspelled"}}`)
	held := p.awaitReason(v1.ConditionEncryptionCurrent, v1.ReasonEncryptionNotStarted, "misspelled")
	_, remedy, _ := strings.Cut(meta.FindStatusCondition(held.Conditions, v1.ConditionEncryptionCurrent).Message, "with: ")
	s.run(t, "sh", "-c", remedy)
	p.expectMarker(true)

	began := time.Now()
	p.patch(`{"encryption": {"secretName": "cfg-keys"}}`)
	p.awaitReason(v1.ConditionEncryptionCurrent, v1.ReasonVolumesEncrypted, fingerprint(p.keys[0]))
	s.recordMeasurement("spec.encryption -> EncryptionCurrent", time.Since(began))
	p.expectMarker(false)

	pods := p.ctl("get", "pods", "--output=jsonpath={.items[*].metadata.uid}")
	began, p.keys = time.Now(), []string{newKey(), p.keys[0]}
	p.create()
	p.awaitReason(v1.ConditionEncryptionCurrent, v1.ReasonVolumesEncrypted, fingerprint(p.keys[0]))
	s.recordMeasurement("a new key -> EncryptionCurrent", time.Since(began))
	if now := p.ctl("get", "pods", "--output=jsonpath={.items[*].metadata.uid}"); now != pods {
		t.Errorf("the rotation replaced pods: %s became %s", pods, now)
	}
	written := stop()
	p.keys = p.keys[:1]
	p.create()
	p.ctl("delete", "pods", "--selector", v1.LabelCluster+"="+sampleCluster)
	p.await(t, "three new pods", fixtureTimeout, func(context.Context) (bool, any) {
		out := p.ctl("get", "pods", "--output=jsonpath={.items[*].status.containerStatuses[0].ready}")
		return out == "true true true", out
	})
	p.connect()
	p.awaitReason(v1.ConditionEncryptionCurrent, v1.ReasonVolumesEncrypted, fingerprint(p.keys[0]))
	for i, path := range written {
		p.expect(i%len(p.members), p.adminToken, "GET "+path, "", "200", marker)
	}
	s.recordMeasurement("writes acknowledged while encrypting and rotating, all read back", len(written))

	p.deliverPassword()
	p.expectMarker(false)
}

// keepWriting writes new keys to the members in turn. stop returns the paths of the acknowledged ones.
func (p *fixture) keepWriting() (stop func() []string) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var written []string
	var writing sync.WaitGroup
	ca, token := p.ca, p.adminToken
	writing.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			time.Sleep(pollInterval)
			var pod corev1.Pod
			if p.client.Get(ctx, client.ObjectKey{Namespace: p.namespace, Name: fmt.Sprint("cfg-", i%3)}, &pod) != nil ||
				pod.Status.PodIP == "" {
				continue
			}
			attempt, done := context.WithTimeout(ctx, 2*time.Second)
			path := fmt.Sprint("/v1/kv/pay/load/", i)
			if reply, err := send(attempt, pod.Status.PodIP, ca, token, "PUT "+path, `"`+marker+`"`); err == nil &&
				strings.HasPrefix(reply, "20") {
				written = append(written, path)
			}
			done()
		}
	})
	p.t.Cleanup(writing.Wait)
	return func() []string {
		cancel()
		if writing.Wait(); len(written) < enoughWrites {
			p.t.Errorf("only %d writes were acknowledged", len(written))
		}
		return written
	}
}

// expectMarker searches all files of each member. It repeats a search that a deleted file interrupts.
func (p *fixture) expectMarker(want bool) {
	p.t.Helper()
	for member := range p.members {
		pod := p.pod(p.t, p.namespace, fmt.Sprint("cfg-", member))
		data := fmt.Sprintf("/proc/%d/root%s/", containerProcesses(p.t, pod)[0], memberData)
		var files string
		p.await(p.t, "a search of "+pod.Name, commandTimeout, func(ctx context.Context) (bool, any) {
			var err error
			files, err = p.try(ctx, "", "grep", "-rlF", marker, data)
			exit, _ := errors.AsType[*exec.ExitError](err)
			return err == nil || (exit != nil && exit.ExitCode() == 1), err
		})
		if want != (files != "") {
			p.t.Errorf("the marker is in these files of %s: %q; want some: %v", pod.Name, files, want)
		}
	}
}

func (p *fixture) deliverPassword() {
	login := func(password string) string {
		return p.edit(secretManifest("db-login", "password: "+password), "db-login}",
			`db-login, labels: {conclave.dev/import: "true"}}`)
	}
	p.create(p.configSample("password.yaml"))
	p.put("/v1/access/"+p.namespace, `{"sensitive": ["db/password"]}`)
	for _, password := range []string{marker, marker + "-rotated"} {
		// A client-side apply would copy the password into an annotation.
		_, err := p.try(p.t.Context(), login(password), "kubectl", "--namespace", p.namespace,
			"apply", "--server-side", "--filename=-")
		p.must(err)
		p.awaitPods("db-user", fmt.Sprintf("true checkout has a password of %d characters", len(password)))
		if got := p.ctl("exec", "deployment/db-user", "--", "sh", "-c", "echo $PASSWORD"); got != password+"\n" {
			p.t.Errorf("the pod has the password %q, want %q", got, password)
		}
	}
	public := p.ctl("get", "conclave,configmaps,events,deployments,pods", "--output=yaml") + p.ctl("get",
		"secrets", "--output=jsonpath={.items[*].metadata}") +
		p.ctl("logs", "--selector", v1.LabelCluster, "--tail=-1") +
		p.run(p.t, "kubectl", "--namespace", operatorNamespace, "logs",
			"--selector=app.kubernetes.io/instance="+release, "--tail=-1")
	if at := strings.Index(public, marker); at >= 0 {
		p.t.Errorf("the password is public: %s", public[max(0, at-300):at+len(marker)])
	}
}
