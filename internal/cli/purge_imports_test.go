package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/writereason"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	purgeSource = "purge platform --admin --yes --key kafka/prod/kafka.yaml"
	copyKey     = "cart/base/kafka.yaml"
)

// importInto writes a copy of the source's file as a ConfigSet's import does.
func (g *apiFixture) importInto(namespace, source string) {
	g.t.Helper()
	file := g.want("get platform kafka/prod/kafka.yaml", "", 0, "").out
	g.want("put "+namespace+" "+copyKey+" - --reason 'imported release r of "+source+"'", file, 0, "")
}

// rotateSource replaces the leaked value in the source's key and channel.
func (g *apiFixture) rotateSource() {
	g.t.Helper()
	leaky, _, _ := strings.Cut(g.want("rollout status platform kafka", "", 0, "").out, " ")
	g.want("put platform kafka/prod/kafka.yaml -", "brokers: b\n", 0, "")
	g.want("rollout start platform kafka --now", "", 0, "")
	g.want("release delete platform "+leaky, "", 0, "")
}

func TestPurgeFailsUntilTheCopiesArePurged(t *testing.T) {
	const purgeCopy = "purge shop --key " + copyKey + " --admin"
	for name, steps := range map[string][]string{
		"running import":  nil,
		"dropped import":  {"delete shop " + copyKey},
		"deleted channel": {"channel delete platform kafka"},
	} {
		t.Run(name, func(t *testing.T) {
			g := newSource(t)
			g.importInto("shop", "platform/kafka")
			g.rotateSource()
			g.importInto("shop", "platform/kafka")
			for _, line := range steps {
				g.want(line, "", 0, "")
			}
			g.want(purgeSource, "", 1, "\nPurge the copy: conclave "+purgeCopy+"\n")
			g.want("get platform kafka/prod/kafka.yaml --revision 2", "", 1, "pruned")
			g.want(purgeSource, "", 1, purgeCopy)
			g.want(purgeCopy+" --yes", "", 0, "rewritten")
			g.want(purgeSource, "", 0, "rewritten")
		})
	}
}

func TestPurgeNamesACopyThatStillHasTheValue(t *testing.T) {
	g := newSource(t)
	g.importInto("shop", "platform/kafka")
	g.rotateSource()
	g.want(purgeSource, "", 1, `Key "cart/base/kafka.yaml" of shop is older than its source`)
}

// reasonOfEightImports returns the reason of a ConfigSet's first write. It has no room for the last import, which is
// from platform/kafka.
func reasonOfEightImports() string {
	var causes []string
	for i := range 7 {
		other := writereason.Source{Namespace: strings.Repeat("n", 50), Channel: fmt.Sprint(strings.Repeat("c", 40), i)}
		causes = append(causes, writereason.Import(other.Channel+"-r7", other))
	}
	last := writereason.Import("kafka-r3", writereason.Source{Namespace: "platform", Channel: "kafka"})
	return writereason.Join(append(causes, last))
}

func TestPurgeNamesACopyWhoseReasonIsCut(t *testing.T) {
	g := newSource(t)
	withCutReason := " - --reason '" + reasonOfEightImports() + "'"
	g.want("put shop "+copyKey+withCutReason, "brokers: a\n", 0, "")
	g.want("put mail other.yaml"+withCutReason, "brokers: a\n", 0, "")
	g.rotateSource()
	g.want(purgeSource, "", 1, `Key "cart/base/kafka.yaml" of shop may be a copy`)

	// The printed command ends the refusal, even if the key is no copy and stays as it is.
	g.want("purge shop --key "+copyKey+" --admin --yes", "", 0, "rewritten")
	g.want(purgeSource, "", 0, "rewritten")
}

func TestPurgeNamesACopyBeforeALaterCutReason(t *testing.T) {
	g := newSource(t)
	g.importInto("shop", "platform/kafka")
	g.want("put shop cart/prod/kafka.yaml - --reason '"+reasonOfEightImports()+"'", "acks: all\n", 0, "")
	g.rotateSource()
	g.want(purgeSource, "", 1, `Key "cart/base/kafka.yaml" of shop is older than its source`)
}

func TestPurgeNamesACopyInAReleaseOfItsOwnNamespace(t *testing.T) {
	g := newSource(t)
	g.importInto("platform", "platform/kafka")
	g.want("release create platform cart --prefix cart/", "", 0, "")
	g.rotateSource()
	g.importInto("platform", "platform/kafka")
	g.want(purgeSource, "", 1, "purge platform --key "+copyKey)
}

func TestPurgeIgnoresKeysWithoutAnOlderCopy(t *testing.T) {
	g := newSource(t)
	g.want("channel set platform staging --layer kafka/staging/", "", 0, "")
	others := map[string]string{"platform": "platform/kafka", "test": "platform/staging", "mail": "other/kafka"}
	for namespace, source := range others {
		g.importInto(namespace, source)
	}
	g.rotateSource()
	for namespace, source := range others {
		g.importInto(namespace, source)
	}
	g.importInto("late", "platform/kafka")
	g.want(purgeSource, "", 0, "rewritten")
}

func TestPurgeDoesNotTakeAnOverlayForACopy(t *testing.T) {
	g := newSource(t)
	g.want("txn shop - --reason 'imported release r of platform/kafka'", `{"then": [
		{"op": "put", "key": "cart/base/kafka.yaml", "text": "brokers: a"},
		{"op": "put", "key": "cart/prod/kafka.yaml", "text": "acks: all"}]}`, 0, "")
	g.rotateSource()
	g.importInto("shop", "platform/kafka")
	if got := g.want(purgeSource, "", 1, copyKey).err; strings.Contains(got, "cart/prod/") {
		t.Errorf("the purge prints %q, want only the copy", got)
	}
}

func TestPurgeFailsIfItMayNotReadTheImporters(t *testing.T) {
	g := newSource(t)
	g.rotateSource()
	g.want("access set -", "mode: enforced", 0, "")
	g.want("access set platform - --admin",
		`rules: [{who: [token:app], may: [access], keys: [""]}, {who: [anonymous], may: [read], keys: [""]}]`, 0, "")
	line := strings.Replace(purgeSource, " --admin", asApp, 1)
	g.want(line, "", 0, "rewritten")
	g.report("configset:shop/cart", client.ReaderAccepted, importerFacts(""))
	g.want(line, "", 1, "ask an admin to repeat this purge")
}
