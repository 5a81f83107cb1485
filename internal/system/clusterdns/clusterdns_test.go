package clusterdns

import (
	"errors"
	"net"
	"slices"
	"testing"
)

func TestParseDomain(t *testing.T) {
	for resolvConf, want := range map[string]string{
		"search shop.svc.cluster.local svc.cluster.local cluster.local corp.example\noptions ndots:2": "cluster.local",
		"search shop.svc.K8s.corp. svc.K8s.corp. K8s.corp.":                                           "k8s.corp",
		"search svc.svc.cluster.local svc.cluster.local cluster.local":                                "cluster.local",
		"search a.svc.one svc.one one svc.corp.example corp.example":                                  "one",
		"search svc.one one\nsearch\tsvc.two two\n# search svc.three three":                           "two",
		"search svc.corp.example": "",
		"nameserver 10.0.0.1":     "",
		"search":                  "",
	} {
		if got := parseDomain(resolvConf); got != want {
			t.Errorf("parseDomain(%q) = %q, want %q", resolvConf, got, want)
		}
	}
}

func TestResolveTriesAbsoluteNameFirst(t *testing.T) {
	const host, absolute = "cfg.shop.svc", "cfg.shop.svc.cluster.local."
	notFound := &net.OpError{Op: "dial", Err: &net.DNSError{IsNotFound: true}}
	for _, test := range []struct {
		domain, host string
		err          error
		want         []string
	}{
		{"cluster.local", host, nil, []string{absolute}},
		{"cluster.local", host, notFound, []string{absolute, host}},
		{"cluster.local", host, &net.DNSError{IsTimeout: true}, []string{absolute}},
		{"cluster.local", host, errors.New("connection refused"), []string{absolute}},
		{"cluster.local", "a.example.org", notFound, []string{"a.example.org"}},
		{"", host, notFound, []string{host}},
	} {
		var asked []string
		got, err := Resolve(test.domain, test.host, func(name string) (string, error) {
			asked = append(asked, name)
			return name, test.err
		})
		if !slices.Equal(asked, test.want) || got != asked[len(asked)-1] || !errors.Is(err, test.err) {
			t.Errorf("Resolve(%q, %q) asked for %q and returned %q, %v; want %q and the last result",
				test.domain, test.host, asked, got, err, test.want)
		}
	}
}
