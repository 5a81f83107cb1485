package main

import (
	"io"
	"os"
	"strings"
	"testing"
)

func parseWithImage(args ...string) (options, error) {
	return parseOptions(args, func(string) string { return "image" }, io.Discard)
}

func TestProxyOptionsRefuseBadValues(t *testing.T) {
	for want, args := range map[string][]string{
		"without credentials":          {"--proxy-url=http://user:hunter2@proxy.test"},
		"--proxy-url must be":          {"--proxy-url=proxy.test:3128"},
		"or path":                      {"--proxy-url=http://proxy.test/$(AWS_SECRET_ACCESS_KEY)"},
		"--no-proxy needs --proxy-url": {"--no-proxy=a.test"},
		`"$(A)" is no host name`:       {"--proxy-url=http://proxy.test", "--no-proxy=$(A)"},
	} {
		_, err := parseWithImage(args...)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want an error with %q and without the password", args, err, want)
		}
	}
}

func TestUseProxyBypassesCluster(t *testing.T) {
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"} {
		t.Setenv(name, "injected")
	}
	unset, err := parseWithImage()
	if err != nil {
		t.Fatal(err)
	}
	if err := useProxy(unset, "k8s.corp", "https://10.96.0.1:443"); err != nil || os.Getenv("NO_PROXY") != "injected" {
		t.Errorf("without the flag: got NO_PROXY=%s and %v, want the platform's value", os.Getenv("NO_PROXY"), err)
	}
	if got := unset.podProxy("k8s.corp").Variables(); got != nil {
		t.Errorf("without the flag: pods get %v, want no variables", got)
	}

	set, err := parseWithImage("--proxy-url=http://[fd00::1]:3128", "--no-proxy=.corp.test, 10.0.0.0/8",
		"--prometheus-url=http://prometheus.monitoring:9090", "--jwks-url=https://kubernetes.default/openid/v1/jwks")
	if err != nil {
		t.Fatal(err)
	}
	if err := useProxy(set, "k8s.corp", "https://[fd00:96::1]:443"); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"HTTP_PROXY":  "http://[fd00::1]:3128",
		"HTTPS_PROXY": "http://[fd00::1]:3128",
		"NO_PROXY": ".svc,.cluster.local,169.254.0.0/16,fd00:ec2::/32,.corp.test,10.0.0.0/8,.svc.k8s.corp," +
			"prometheus.monitoring,kubernetes.default,fd00:96::1",
	} {
		if got := os.Getenv(name); got != want {
			t.Errorf("%s = %s, want %s", name, got, want)
		}
	}
}
