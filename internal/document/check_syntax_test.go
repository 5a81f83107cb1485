package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestASyntaxErrorNamesAPastedCharacter(t *testing.T) {
	for _, c := range [][4]string{
		{"a.toml", "", "a = 1\npool\u00a0= 8\n", "line 2: a no-break space (U+00A0)"},
		{"a.toml", "", "pool =\u00a08\n", "a no-break space (U+00A0)"},
		{"a.toml", "", "[db]\n\u00a0\u00a0pool = 8\n", "line 2: a no-break space (U+00A0)"},
		{"a.toml", "", "pool = 8\u200b\n", "the invisible character U+200B"},
		{"a.toml", "", "host = \u201cdb\u201d\n", "a typographic quote"},
		{"a.toml", "", "a = \"x\u00a0y\" b\n", "invalid TOML"},
		{"a.json", "", "{\n\u00a0\"a\": 1}", "line 2: invalid JSON: a no-break space (U+00A0)"},
		{"a", "application/json", "{\"a\":\u00a01}", "a no-break space (U+00A0)"},
	} {
		err := new(document.Workspace).CheckSyntax(document.Part{Key: c[0], MediaType: c[1], Value: []byte(c[2])})
		if !strings.Contains(fmt.Sprint(err), c[3]) {
			t.Errorf("%q: got %v", c, err)
		}
	}
}
