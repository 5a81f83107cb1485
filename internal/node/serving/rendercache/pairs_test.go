package rendercache

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const poolSchema = `{"required":["pool"],"properties":{"pool":{"type":"integer"},"hosts":{"minItems":2}}}`

// validateOverlays validates a tree that has one pair for each overlay. Every reservation returns reserveErr.
func validateOverlays(t *testing.T, schemaText string, reserveErr error, overlays ...string) (string, error) {
	t.Helper()
	schema, err := document.CompileSchema([]byte(schemaText))
	if err != nil {
		t.Fatal(err)
	}
	base, prod := document.Layer{Prefix: "base/"}, document.Layer{Prefix: "prod/"}
	for i, overlay := range overlays {
		name := fmt.Sprintf("f%03d", i)
		base.Parts = append(base.Parts, document.Part{Key: "base/" + name + ".yaml", Value: []byte("pool: 1")})
		prod.Parts = append(prod.Parts, document.Part{Key: "prod/" + name + ".prod.yaml", Value: []byte(overlay)})
	}
	doc := &Document{key: Key{Format: document.Tree, Layers: "base/" + LayerSeparator + "prod/"}}
	return doc.validatePairs(&document.Workspace{
		Reserve: func(int64) (func(), error) { return func() {}, reserveErr },
		Schemas: func(string) []*document.Schema { return []*document.Schema{schema} },
	}, []document.Layer{base, prod})
}

func TestValidatePairs(t *testing.T) {
	const encrypted = "pool: ENC[AES256_GCM,data:ab,iv:abcd,tag:abcd,type:int]\n" +
		"sops:\n    mac: ENC[AES256_GCM,data:abcd,iv:abcd,tag:abcd,type:str]\n    version: 3.8.1\n"
	large := "text: " + strings.Repeat("x", maxValidatedPairBytes/2)
	tooMany := slices.Repeat([]string{"{}"}, maxValidatedPairs+1)
	for name, test := range map[string]struct {
		overlays []string
		want     string
	}{
		"valid":            {[]string{"pool: 2"}, ""},
		"violation":        {[]string{"pool: 2", "pool: x"}, `"base/f001.yaml" breaks its schema`},
		"list and null":    {[]string{"hosts: [c]", "pool: null"}, ""},
		"encrypted":        {[]string{encrypted}, ""},
		"too large":        {[]string{large, large}, `"base/f001.yaml" was not checked`},
		"after large pair": {[]string{large + large, "pool: x"}, `"base/f001.yaml" breaks its schema`},
		"too many":         {tooMany, `"base/f100.yaml" was not checked`},
	} {
		got, err := validateOverlays(t, poolSchema, nil, test.overlays...)
		if err != nil || !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: validatePairs = %q, %v; want %q", name, got, err, test.want)
		}
	}
}

func TestValidatePairsFailsOnlyIfAbandoned(t *testing.T) {
	needsMemory := "hosts: [" + strings.Repeat("1,", 30_000) + "1]"
	got, err := validateOverlays(t, poolSchema, config.ErrMemoryFull, needsMemory)
	if err != nil || !strings.Contains(got, "lacked memory") {
		t.Errorf("validatePairs without memory = %q, %v; want a warning", got, err)
	}
	if _, err := validateOverlays(t, poolSchema, ErrAbandoned, needsMemory); !errors.Is(err, ErrAbandoned) {
		t.Errorf("validatePairs of an abandoned render = %v, want ErrAbandoned", err)
	}
}

func TestPairsShareOneBudgetOfSteps(t *testing.T) {
	tier.Long(t)
	// Each level doubles the steps of a validation.
	levels := `"l0":{"type":"object"}`
	for i := range 15 {
		levels += fmt.Sprintf(`,"l%d":{"allOf":[{"$ref":"#/$defs/l%d"},{"$ref":"#/$defs/l%[2]d"}]}`, i+1, i)
	}
	schema := `{"$ref":"#/$defs/l15","$defs":{` + levels + `}}`
	if got, err := validateOverlays(t, schema, nil, "pool: 2"); got != "" || err != nil {
		t.Errorf("validatePairs of one pair = %q, %v; want no warning", got, err)
	}
	got, err := validateOverlays(t, schema, nil, slices.Repeat([]string{"{}"}, maxValidatedPairs)...)
	if err != nil || !strings.Contains(got, notChecked) {
		t.Errorf("validatePairs of %d pairs = %q, %v; want %q", maxValidatedPairs, got, err, notChecked)
	}
}
