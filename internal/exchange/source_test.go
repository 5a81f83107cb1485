package exchange

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAnImportRefusesTheKeysAndTypesThatNodesRefuse(t *testing.T) {
	keys := []string{
		"", "a", "a/b", "/a", "a/", "a//b", ".", "..", "a/./b", "a/..", "..a", "a\nb",
		"a\x7f", "a\u0085", "ü", "a\xff", "\ufffd", "a b", "é/%2f?#",
		strings.Repeat("k", 512), strings.Repeat("k", 513), strings.Repeat("é", 256), strings.Repeat("é", 256) + "x",
	}
	types := []string{
		"a", "a/b", "text/plain", "text/plain; charset=utf-8", "text/plain; charset",
		"text/", "/x", "text plain/x", "a/b;", "a/b; c=\"d e\"",
		"a/b\n", "a/ü", "a/b; x=1; x=2", "a/" + strings.Repeat("b", 253), "a/" + strings.Repeat("b", 254),
	}
	random := rand.New(rand.NewPCG(3, 4))
	letters := []rune("a./ \n;=\"é")
	for range 3000 {
		var text strings.Builder
		for range random.IntN(8) {
			text.WriteRune(letters[random.IntN(len(letters))])
		}
		keys = append(keys, text.String())
		types = append(types, "a/"+text.String())
	}
	for _, key := range keys {
		if ours, nodes := checkKey(key), config.CheckKey(key); (ours == nil) != (nodes == nil) {
			t.Errorf("key %q: %v here, and %v on nodes", key, ours, nodes)
		}
	}
	for _, name := range types {
		if ours, nodes := checkType(name), config.CheckMediaType(name); (ours == nil) != (nodes == nil) {
			t.Errorf("type %q: %v here, and %v on nodes", name, ours, nodes)
		}
	}
}

func TestAnImportTakesAsManySmallKeysAsAStoreHolds(t *testing.T) {
	keys := tier.ShortSize(100_001, 300_000)
	lines := strings.Builder{}
	for i := range keys {
		fmt.Fprintf(&lines, `{"key":"k%d","text":""}`+"\n", i)
	}
	source, err := Read(strings.NewReader(lines.String()), "the backup", Lines, "")
	if err != nil {
		t.Fatal(err)
	}
	if len(source.Items) != keys {
		t.Errorf("%d of %d keys are read", len(source.Items), keys)
	}
}

func TestAnExportNeverWritesOneKeyOverAnother(t *testing.T) {
	d, err := NewDirectoryWriter(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Add(Item{Key: "a/Foo", Value: []byte("1")}); err != nil {
		t.Fatal(err)
	}
	// On a case-insensitive file system, this file is the same as a/foo.
	if err := d.Add(Item{Key: "a/Foo", Value: []byte("2")}); err == nil ||
		!strings.Contains(err.Error(), `"a/Foo" can't be a file here`) {
		t.Errorf("a file that is there already: %v", err)
	}
	if err := d.Close(); err != nil {
		t.Error(err)
	}
}
