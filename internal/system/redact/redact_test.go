package redact

import (
	"strings"
	"testing"
)

func TestTypedHidesCredentials(t *testing.T) {
	for line, want := range map[string]string{
		"--endpoint http://a:8400,https://me:p@ss@b":     "--endpoint http://a:8400,https://[redacted]@b",
		"--ops me:pw@a:8402":                             "--ops [redacted]@a:8402",
		"s3://AKIA:se/cret@bucket/x":                     "s3://[redacted]@bucket/x",
		"http://a/?x=1&access_token=abc&y=2":             "http://a/?x=1&access_token=[redacted]&y=2",
		"--admin-token-file q7/Zk3+Lm9Xw2Rt5Vb8N==":      "--admin-token-file " + filePlaceholder,
		"--encryption-key-file=/7Zk3+Lm9Xw2Rt5Vb8N":      "--encryption-key-file=" + filePlaceholder,
		"CONCLAVE_ADMIN_TOKEN_FILE=0123456789abcdef0123": "CONCLAVE_ADMIN_TOKEN_FILE=" + filePlaceholder,
		"login eyJhbGc.eyJzdWI.c2ln":                     "login [redacted]",
	} {
		got := Typed(strings.Fields(line)).Replace(line)
		if got != want {
			t.Errorf("Typed(%q) gives %q, want %q", line, got, want)
		}
	}
}

func TestTypedKeepsOtherText(t *testing.T) {
	for _, line := range []string{
		"--admin-token-file /missing/conclave/admin-token",
		"--admin-token-file ../Missing/AdminToken",
		"--cert-key production-client.key",
		"--token-file token",
		"--token-file=",
		"--key a-long-name-of-a-stored-key",
		"--who user:alice@example.org",
		"s3://bucket/alice@example.org/",
	} {
		got := Typed(strings.Fields(line)).Replace(line)
		if got != line {
			t.Errorf("Typed(%q) gives %q, want no change", line, got)
		}
	}
}
