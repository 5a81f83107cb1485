package exchange

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestSpringRepositoryImportsAndRenders(t *testing.T) {
	s, err := ReadPath(tree(t, pairs{
		".git/config":     "token",
		"README.md":       "# Shop",
		"application.yml": "# Shared\nserver.port: 0\n\n---\nspring:\n  profiles: docker\n",
		"orders.yml":      "\ufeffid: ${name}:${random.uuid}\r\n---\r\nport: 8081",
		"admin.yml":       "---\nport: 9090\n",
	}), Auto, "")
	if err != nil {
		t.Fatal(err)
	}
	want := `{"README.md":"# Shop","admin.yml":{"port":9090},"application.yml":[{"server.port":0},{"spring":{"profiles":"docker"}}],` +
		`"orders.yml":[{"id":"${name}:${random.uuid}"},{"port":8081}]}` + "\n"
	if got := render(t, s, document.JSON); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestImportReadsWhatRenderWrites(t *testing.T) {
	for written, read := range map[document.Format]Format{
		"env": Dotenv, "dotenv": Dotenv, "env-file": EnvFile, "properties": Properties,
	} {
		random, carried := rand.New(rand.NewPCG(3, 3)), 0
		for range 1000 {
			want := strings.TrimLeft(randomText(random, "\n"), "\ufeff") // render drops a byte order mark
			entries := []document.Part{{Key: "A", Value: []byte(want), MediaType: plainText}}
			text, err := new(document.Workspace).Render(entries, document.RenderOptions{Format: written})
			if err != nil {
				continue // the format can't carry this value
			}
			carried++
			if got := mustRead(t, string(text), "f", read).pairs()["A"]; got != want {
				t.Errorf("%s: %q gives %q, want %q", written, text, got, want)
			}
		}
		if carried < 500 {
			t.Errorf("%s carries only %d of 1000 values", written, carried)
		}
	}
}
