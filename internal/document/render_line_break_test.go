package document_test

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestRenderKeysWarnsOfEchoedLineBreak(t *testing.T) {
	for name, c := range map[string]struct {
		value, mediaType string
		format           document.Format
		warns            bool
	}{
		"variable":      {"s3cret\n", "text/plain", document.Env, true},
		"dotenv":        {"s3cret\n", "application/octet-stream", document.Dotenv, true},
		"property":      {"s3cret\r\n", "text/plain", document.Properties, true},
		"no line break": {"s3cret", "text/plain", document.Env, false},
		"several lines": {"s3cret\nmore\n", "text/plain", document.Env, false},
		"JSON value":    {"\"s3cret\"\n", "application/json", document.Env, false},
		"binary value":  {"\xff\xfe\n", "application/octet-stream", document.Env, false},
		"no variable":   {"s3cret\n", "text/plain", document.JSON, false},
	} {
		parts := []document.Part{{Key: "password", MediaType: c.mediaType, Value: []byte(c.value)}}
		result, err := new(document.Workspace).RenderKeys(parts, document.RenderOptions{Format: c.format})
		warnings := strings.Join(result.Warnings, "\n")
		if err != nil || strings.Contains(warnings, "line break") != c.warns || strings.Contains(warnings, "s3cret") {
			t.Errorf("%s: RenderKeys = %q, %v; want a warning without the value: %v", name, warnings, err, c.warns)
		}
	}
}
