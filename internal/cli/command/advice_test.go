package command

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestAdviceForDeniedWatchMentionsRevocation(t *testing.T) {
	if got := deniedAdvice(new(Env), &client.Error{Code: client.CodeForbidden}); !strings.Contains(got, "revoked") {
		t.Errorf("the advice is %q", got)
	}
}
