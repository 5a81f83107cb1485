package layered_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
)

func TestCostOfLostSectionsGrowsWithTheirNumber(t *testing.T) {
	allocationsFor := func(sections int) float64 {
		var filled, bare strings.Builder
		for i := range sections {
			fmt.Fprintf(&filled, "service%d: {port: 1}\n", i)
			fmt.Fprintf(&bare, "service%d:\n", i)
		}
		base := document.Part{Key: "base/a.yaml", Value: []byte(filled.String())}
		overlay := document.Part{Key: "prod/a.yaml", Value: []byte(bare.String())}
		never := func(string) bool { return false }
		return testing.AllocsPerRun(1, func() {
			f := layered.HarmFinder{Workspace: new(document.Workspace), IsSensitive: never, IsTemplate: never}
			f.CheckMerge(layered.Merge{Before: []document.Part{base}, After: []document.Part{base, overlay}}, false)
			if len(f.Harms) != sections {
				t.Fatalf("got %d harms, want %d", len(f.Harms), sections)
			}
		})
	}
	if few, many := allocationsFor(20), allocationsFor(200); many > 15*few {
		t.Errorf("200 sections take %.0f allocations and 20 take %.0f, want at most 15 times as many", many, few)
	}
}

func TestDigestReadsSharedSourcesOnceAndCoversTheOthers(t *testing.T) {
	reads := 0
	digestOf := func(values ...string) string {
		f := layered.HarmFinder{IsSensitive: func(string) bool { reads++; return false }}
		for i, value := range values {
			sources := []document.Part{{Key: "a.yaml", Value: []byte(value)}}
			f.Add(layered.Harm{Key: "a.yaml", Line: i + 1, Sources: sources}, true)
		}
		return f.Digest()
	}
	same := digestOf("x", "x", "x")
	if reads != 1 {
		t.Errorf("three harms of one file read it %d times, want once", reads)
	}
	if same == digestOf("x", "x", "y") || same == digestOf("y", "y", "y") {
		t.Errorf("other values have the same digest %s", same)
	}
}

func TestCheckFilePassesValidYAML(t *testing.T) {
	// Each text has the line of its harm, or 0.
	for text, line := range map[string]int{
		"%YAML 1.2\n---\na: 1\n":               0,
		"\ufeff%YAML 1.2\r\n---\r\na: 1":       0,
		`a: "x\/y"`:                            0,
		`{"a\/b": 1, "a//b": "\\\/"}`:          0,
		`a: "\ud83d\uDE00"`:                    0,
		"%YAML 1.2\n---\na: 1\na: 2\n":         4,
		"%YAML 2.0\n---\na: 1\n":               1,
		`a: "x\/y"` + "\nb: c: d":              2,
		`a: "x\/y"` + "\n" + `b: "C:\Windows"`: 2,
		"a: |\n \tx\n":                         0,
		"a:\n  b: |\n  \tc: 1\n":               3,
		`a: "\ud83"`:                           1,
		`a: "\U00110000"`:                      1,
	} {
		never := func(string) bool { return false }
		f := layered.HarmFinder{Workspace: new(document.Workspace), IsSensitive: never, IsTemplate: never}
		f.CheckFile(&document.Part{Key: "a.yaml", Value: []byte("a: 0")}, document.Part{Key: "a.yaml", Value: []byte(text)})
		switch {
		case line == 0 && (len(f.Harms) != 0 || len(f.Advice) != 0):
			t.Errorf("%q: got the harms %v and the advice %v, want none", text, f.Harms, f.Advice)
		case line != 0 && (len(f.Harms) != 1 || f.Harms[0].Line != line):
			t.Errorf("%q: got the harms %v, want one at line %d", text, f.Harms, line)
		}
	}
}

func TestCheckFileWithRepeatedName(t *testing.T) {
	const yamlTwice, jsonTwice = "pool: 8\npool: 9\n", `{"pool": 8, "pool": 9`
	for _, c := range []struct{ key, stored, file, want string }{
		{"a.yaml", "pool: 8", yamlTwice, `"pool" appears twice`},
		{"secret.yaml", "pool: 8", yamlTwice, `"*" appears twice`},
		{"a.yaml", yamlTwice, yamlTwice + "name: a", ""},
		{"a.yaml", yamlTwice, yamlTwice + "name: [a", "invalid YAML"},
		{"a.yaml", yamlTwice, yamlTwice + "---\nname: [a", "invalid YAML"},
		{"a.yaml", "name: [a", yamlTwice, ""},
		{"a.json", jsonTwice + "}", jsonTwice + `, "a": 1}`, ""},
		{"a.json", jsonTwice + "}", jsonTwice, "invalid JSON"},
	} {
		f := layered.HarmFinder{
			Workspace:   new(document.Workspace),
			IsSensitive: func(key string) bool { return key == "secret.yaml" },
			IsTemplate:  func(string) bool { return false },
		}
		f.CheckFile(&document.Part{Key: c.key, Value: []byte(c.stored)}, document.Part{Key: c.key, Value: []byte(c.file)})
		if got := fmt.Sprint(f.Harms); (len(f.Harms) == 0) != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%q over %q: got the harms %s, want %q", c.file, c.stored, got, c.want)
		}
	}
}

func TestBaseKeySavesAParseAndKeepsTheHarms(t *testing.T) {
	var text strings.Builder
	for i := range 50 {
		fmt.Fprintf(&text, "service%d: {port: 1}\n", i)
	}
	base := document.Part{Key: "base/a.yaml", Value: []byte(text.String())}
	overlay := document.Part{Key: "prod/a.yaml", Value: []byte("service1:\n")}
	never := func(string) bool { return false }
	allocationsFor := func(baseKey string) float64 {
		return testing.AllocsPerRun(1, func() {
			f := layered.HarmFinder{Workspace: new(document.Workspace), IsSensitive: never, IsTemplate: never}
			f.BaseKey = baseKey
			f.CheckFile(nil, base)
			f.CheckMerge(layered.Merge{After: []document.Part{base, overlay}}, false)
			if len(f.Harms) != 1 {
				t.Errorf("BaseKey %q: got the harms %v, want the lost section", baseKey, f.Harms)
			}
		})
	}
	parse := testing.AllocsPerRun(1, func() { _ = new(document.Workspace).CheckWrite(base) })
	if saved := allocationsFor("") - allocationsFor(base.Key); saved < parse/2 {
		t.Errorf("BaseKey saves %.0f allocations, want most of a parse's %.0f", saved, parse)
	}
}
