package kube

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// startProxy runs tinyproxy where pods can reach it. It returns the proxy's URL and the path of its log.
func (p *fixture) startProxy() (url, logFile string) {
	program := tier.Program(p.t, "tinyproxy", "Debian: tinyproxy-bin")
	dir := p.t.TempDir()
	port := harness.Ports(p.t, 1)
	logFile = filepath.Join(dir, "log")
	configFile := filepath.Join(dir, "tinyproxy.conf")
	config := fmt.Sprintf("Listen %s\nPort %d\nLogFile %q\nLogLevel Connect\nTimeout 60\nMaxClients 20\n",
		controlPlaneIP, port, logFile)
	p.must(os.WriteFile(configFile, []byte(config), 0o600))
	proxy := exec.CommandContext(p.t.Context(), program, "-d", "-c", configFile)
	p.must(proxy.Start())
	p.t.Cleanup(func() { _ = proxy.Wait() }) // The end of the test's context kills it.
	address := fmt.Sprintf("%s:%d", controlPlaneIP, port)
	p.await(p.t, "the proxy to listen", fixtureTimeout, func(ctx context.Context) (bool, any) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return false, err
		}
		return conn.Close() == nil, nil
	})
	return "http://" + address, logFile
}

// setProxy sets the chart value proxy.url, and waits for the new operator.
func (s *suite) setProxy(ctx context.Context, url string) error {
	_, err := s.try(ctx, "", "helm", "upgrade", release, cmp.Or(os.Getenv(variableChart), "../../../charts/conclave"),
		"--namespace", operatorNamespace, "--reuse-values", "--set", "proxy.url="+url, "--wait", "--timeout", "100s")
	return err
}

// backUpThroughProxy checks that only the requests for the S3 server go through the chart's proxy.
func (s *suite) backUpThroughProxy(t *testing.T) {
	p := s.newFixture(t, "proxy")
	location, credentials := p.startS3()
	url, logFile := p.startProxy()
	t.Cleanup(func() {
		if err := s.setProxy(context.WithoutCancel(t.Context()), ""); err != nil {
			t.Error(err)
		}
	})
	p.must(s.setProxy(t.Context(), url))
	p.create(credentials, p.sample(location))
	p.connect()
	p.fill()
	p.backUpNow("now")
	p.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")

	variables := p.ctl("get", "pod", "cfg-0", "--output=jsonpath={.spec.containers[0].env}")
	if !strings.Contains(variables, url) {
		t.Errorf("a member has the variables %s, want the proxy %s", variables, url)
	}
	log, err := os.ReadFile(logFile)
	p.must(err)
	requests := regexp.MustCompile(`Request \(file descriptor \d+\): (\S+ \S+)`).FindAllStringSubmatch(string(log), -1)
	if len(requests) == 0 {
		t.Errorf("the backup bypassed the proxy, whose log is:\n%s", log)
	}
	s3Address := regexp.MustCompile(`https://([^"]+)`).FindStringSubmatch(location)[1]
	for _, request := range requests {
		if want := "CONNECT " + s3Address; request[1] != want {
			t.Errorf("the proxy got %q, want only %q", request[1], want)
		}
	}
	s.recordMeasurement("requests in the proxy's log, all for the S3 server", len(requests))
}
