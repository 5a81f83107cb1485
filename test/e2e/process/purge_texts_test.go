//go:build linux

package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/s3"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// newPurgeCLI starts no S3 server.
func newPurgeCLI(c *cluster) backupCLI { return backupCLI{t: c.t, cluster: c, s3: new(s3.Server)} }

// markEveryText writes the marker mk-PLACE-x into every kind of text that the store keeps.
func markEveryText(cli backupCLI) (remove func()) {
	dir := cli.t.TempDir()
	mk := func(place string) string { return "mk-" + place + "-x" }
	file := func(name, text string) string {
		mustSucceed(cli.t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	admin := func(args ...string) string { return cli.expect(0, "", append(args, "--admin")...) }
	newToken := func(place string) string {
		secret, err := cli.command("access", "token", "create", mk(place)).Output()
		mustSucceed(cli.t, err)
		return file(place, string(secret))
	}
	token := newToken("author")
	author := func(args ...string) { cli.expect(0, "", append(args, "--client-token-file", token)...) }
	prefix, channel := mk("prefix")+"/", mk("channel")
	admin("access", "set", "pay",
		file("rules", `{"rules":[{"who":["token:`+mk("subject")+`"],"may":["read"],"keys":["`+mk("rule")+`/"]}]}`))
	author("schema", "set", "pay", mk("checked")+"/", file("schema", `{"title":"`+mk("schema")+`"}`))
	author("put", "pay", prefix+mk("key"), "--value", mk("released"), "--type", "text/"+mk("releasedtype"))
	author("release", "create", "pay", mk("release"), "--prefix", prefix)
	admin("channel", "set", "pay", channel, "--prefix", prefix, "--check", mk("check"),
		"--reporter", "token:"+mk("reporter"))
	author("rollout", "start", "pay", channel, "--release", mk("release"), "--now")
	author("put", "pay", prefix+mk("key"), "--value", mk("value"), "--type", "text/"+mk("type"),
		"--reason", mk("reason"), "--idempotency-key", mk("idempotency"))
	author("release", "create", "pay", mk("candidate"), "--prefix", prefix)
	author("rollout", "start", "pay", channel, "--release", mk("candidate"), "--no-wait", "--reason", mk("message"))
	cli.expect(0, "", "rollout", "withdraw", "pay", channel, "--reason", mk("withdrawal"),
		"--client-token-file", newToken("ender"))
	cli.cluster.callAsAdmin("POST /v1/rollouts/pay/"+channel, `{"action":"hold","reason":"`+mk("hold")+`"}`)
	cli.expect(4, "", "put", "pay", prefix+mk("key"), "--value", mk("refused"), "--if-absent")
	admin("access", "token", "delete", mk("ender")) // Only history and the channel keep this name.
	return func() {
		admin("channel", "delete", "pay", channel)
		admin("release", "delete", "pay", mk("release"))
		admin("release", "delete", "pay", mk("candidate"))
		admin("delete", "pay", prefix+mk("key"))
		admin("schema", "delete", "pay", mk("checked")+"/")
		admin("access", "set", "pay", file("rules", `{"rules":[]}`))
		admin("access", "token", "delete", mk("author"))
	}
}

func TestAPurgedMarkerIsInNoFileOrThePurgeNamesItsPlace(t *testing.T) {
	tier.Long(t)
	const release, channel = "until you delete them and purge again: mk-release-x", "channel mk-channel-x keeps its"
	// namedBy has the words that name each place while its text is current. The purge removes the others.
	namedBy := map[string]string{
		"key": "current keys", "value": "current keys", "type": "current keys",
		"prefix": "current keys", "author": "their authors",
		"released": release, "releasedtype": release, "release": release, "candidate": "releases",
		"channel": channel, "message": channel, "withdrawal": channel, "ender": channel,
		"hold": channel, "check": "channels", "reporter": "channels",
		"schema": "schemas", "checked": "schemas", "subject": "access rules", "rule": "access rules",
		"idempotency": "idempotency keys", "reason": "", "refused": "",
	}
	c := startCluster(t, 3, tokenFile(t)...)
	cli := newPurgeCLI(c)
	remove := markEveryText(cli)
	expect := func(output string, named func(place string) bool) (remaining int) {
		t.Helper()
		for place, words := range namedBy {
			found := filesHolding(t, "mk-"+place+"-x", c.nodes...)
			if len(found) > 0 {
				remaining++
			}
			if (len(found) > 0 && !(named(place) && strings.Contains(output, words))) ||
				(len(found) == 0 && named(place) && !*encrypted) {
				t.Errorf("the marker of the %s is in %v after:\n%s", place, found, output)
			}
		}
		return remaining
	}
	for place := range namedBy {
		if len(filesHolding(t, "mk-"+place+"-x", c.nodes...)) == 0 && !*encrypted {
			t.Fatalf("before the purge, no file has the marker of the %s", place)
		}
	}
	current := expect(cli.expect(0, "rewritten", "purge", "pay", "--admin", "--yes"), func(place string) bool {
		return namedBy[place] != ""
	})
	remove()
	cli.expect(1, "outdated", "purge", "pay", "--admin", "--status")
	removed := expect(cli.expect(0, "rewritten", "purge", "pay", "--admin", "--yes"), func(place string) bool {
		return place == "idempotency"
	})
	t.Logf("EVIDENCE purge of markers in %d kinds of text: %d stay while they are current and %d after their removal, each named; the others are in no file",
		len(namedBy), current, removed)
}
