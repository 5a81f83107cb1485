package main

import (
	"io"
	"os"
	"strings"
	"testing"
)

func TestExitMessageRepeatsNoCredential(t *testing.T) {
	const secret = "q7Zk3Lm9Xw2Rt5Vb8NhunterTwo"
	const start = "--name a --data-dir a --initial-peers a=127.0.0.1:0 " +
		"--http 127.0.0.1:0 --peer 127.0.0.1:0 --ops 127.0.0.1:0 "
	t.Chdir(t.TempDir())
	err := os.WriteFile("node.yaml", []byte("encryption-key-file: "+secret), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		start + "--admin-token-file " + secret,
		start + "--config node.yaml",
		start + "--address https://me:" + secret + "@127.0.0.1:0",
		"recover --data-dir a --encryption-key-file=" + secret,
		"restore s3://id:" + secret + "@bucket/b.gz --name a --data-dir a --address 127.0.0.1:0",
	} {
		args := strings.Fields(line)
		root := command()
		root.SetArgs(args)
		root.SetErr(io.Discard)
		called, err := root.ExecuteContextC(t.Context())
		if err == nil {
			t.Fatalf("node %s succeeded, want an error", line)
		}
		message := withoutCredentials(err, called, args)
		if strings.Contains(message, secret) {
			t.Errorf("node %s: got %q, want no credential", line, message)
		}
	}
}
