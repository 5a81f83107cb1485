package schemacheck

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

func TestViolationOfFindingLacksField(t *testing.T) {
	p := &prediction{env: new(command.Env)}
	for finding, want := range map[client.Finding]bool{
		{Keyword: "required", Message: "other words"}: true,
		{Keyword: "type", Message: `lacks "a"`}:       false,
		// Members of 0.13.0 send no keyword.
		{Pointer: "/db", Message: `/db lacks "host"`}:           true,
		{Message: `the value lacks "db"`}:                       true,
		{Pointer: "/lacks ", Message: "/lacks  is not allowed"}: false,
	} {
		if got := p.violationOf(finding).LacksField(); got != want {
			t.Errorf("violationOf(%#v).LacksField() = %t, want %t", finding, got, want)
		}
	}
}
