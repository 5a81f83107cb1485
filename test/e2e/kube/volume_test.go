package kube

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// memberData is the data directory in a member's container.
const memberData = "/var/lib/conclave"

// localVolume takes the volume's name, the claim's namespace and name, a device and
// a node's number.
const localVolume = `apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: standard
  claimRef: {namespace: %s, name: %s}
  local: {path: %s, fsType: ext4}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node%d]}]
`

// formatVolume returns an ext4 image of 1 GiB. Flags are those of mkfs.ext4.
func (s *suite) formatVolume(t *testing.T, flags ...string) string {
	t.Helper()
	tier.Program(t, "mkfs.ext4", "Debian: e2fsprogs")
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		tier.Missing(t, "needs loop devices")
	}
	image := filepath.Join(t.TempDir(), "volume")
	s.run(t, "mkfs.ext4", append(flags, "-q", "-m0", image, "1G")...)
	return image
}

// offerVolumes reserves one image for each member of a cluster that doesn't exist
// yet. Unlike the default volumes of test/harness/kube, these enforce their size and fsGroup.
// The cluster is deleted at the end of the row.
func (s *suite) offerVolumes(t *testing.T, namespace, cluster string, images ...string) {
	t.Helper()
	finally := func(name string, args ...string) {
		t.Cleanup(func() {
			if _, err := s.try(context.WithoutCancel(t.Context()), "", name, args...); err != nil {
				t.Error(err)
			}
		})
	}
	for i, image := range images {
		device := strings.TrimSpace(s.run(t, "losetup", "--find", "--show", image))
		finally("losetup", "--detach", device)
		pvc := fmt.Sprintf("data-%s-%d", cluster, i)
		if err := s.apply(t, fmt.Sprintf(localVolume, namespace+"-"+pvc, namespace, pvc, device, i+1)); err != nil {
			t.Fatal(err)
		}
		finally("kubectl", "delete", "persistentvolume", namespace+"-"+pvc)
	}
	selector := "--selector=" + v1.LabelCluster + "=" + cluster
	finally("kubectl", "--namespace", namespace, "delete", "statefulset,pod,persistentvolumeclaim",
		selector, "--now", "--ignore-not-found")
	finally("kubectl", "--namespace", namespace, "delete", "raftcluster", cluster, "--ignore-not-found")
	t.Cleanup(func() {
		if t.Failed() {
			logs, err := s.try(context.WithoutCancel(t.Context()), "", "kubectl",
				"--namespace", namespace, "logs", selector, "--prefix", "--tail=30")
			t.Log(logs, err)
		}
	})
}

// useUnwritableVolume gives a member's volume to root, as storage does that ignores fsGroup. It then follows the
// remedy in the status.
func (s *suite) useUnwritableVolume(t *testing.T) {
	p := s.newFixture(t, "unwritable")
	p.create(openSample(1, ""))
	p.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	volume := p.ctl("get", "pvc/data-cfg-0", "--output=jsonpath={.spec.volumeName}")
	onNode := p.ctl("get", "pv/"+volume, "--output=jsonpath={.spec.hostPath.path}")
	folder := filepath.Join(os.Getenv("CONCLAVE_KUBE_LOGS"), "..", "volumes", filepath.Base(onNode))

	s.run(t, "chown", "-R", "0:0", folder)
	s.run(t, "chmod", "750", folder)
	p.ctl("delete", "pod/cfg-0")
	status := p.awaitReason(v1.ConditionMembersReady, v1.ReasonCrashLooping, "#a-member-may-not-write-its-volume")
	t.Log(status.Conditions)

	s.run(t, "chown", "-R", "65532:65532", folder)
	p.ctl("delete", "pod/cfg-0")
	p.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	p.ctl("delete", "raftcluster", sampleCluster)
}
