package resources

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func variableOf(pod corev1.PodSpec, name string) string {
	for _, variable := range pod.Containers[0].Env {
		if variable.Name == name {
			return variable.Value
		}
	}
	return ""
}

func TestProxyReachesMembersAndJobsThatUseS3(t *testing.T) {
	in := restoring()
	in.Proxy = Proxy{URL: "http://proxy.test:3128", Bypass: []string{".corp.test"}}
	for name, pod := range map[string]corev1.PodSpec{
		"member": StatefulSet(in).Spec.Template.Spec,
		"backup": BackupCronJob(in).Spec.JobTemplate.Spec.Template.Spec,
	} {
		bypassed := strings.Split(variableOf(pod, "NO_PROXY"), ",")
		bypassesCluster := slices.Contains(bypassed, ".svc") && slices.Contains(bypassed, ".corp.test")
		if variableOf(pod, "HTTPS_PROXY") != in.Proxy.URL || !bypassesCluster {
			t.Errorf("%s: got %v, want the proxy, except for .svc and .corp.test", name, pod.Containers[0].Env)
		}
	}
	if got := RestoreJob(in).Spec.Template.Spec.Containers[0].Env; got != nil {
		t.Errorf("a restore from a PVC: got %v, want no variables", got)
	}
}

func TestProxyIsBypassedForShortS3Endpoint(t *testing.T) {
	for endpoint, want := range map[string]string{
		"http://minio:9000":          "minio",
		"https://minio.storage:9000": "minio.storage",
		"https://s3.amazonaws.com":   ".corp.test",
		"https://[2001:db8::1]:9000": ".corp.test",
	} {
		in := restoring()
		in.Proxy = Proxy{URL: "http://proxy.test:3128", Bypass: []string{".corp.test"}}
		in.Cluster.Spec.Backup.To.S3.Endpoint = endpoint
		got := variableOf(BackupCronJob(in).Spec.JobTemplate.Spec.Template.Spec, "NO_PROXY")
		if !strings.HasSuffix(got, ","+want) {
			t.Errorf("%s: NO_PROXY = %s, want it to end in %s", endpoint, got, want)
		}
	}
}
