package node

import (
	"strings"
	"testing"
)

func TestRecoverRequiresConfirmation(t *testing.T) {
	t.Chdir(t.TempDir())
	o := RecoverOptions{DataDir: ".", ClusterID: strings.Repeat("a", 32), AcceptDataLoss: true}
	if err := Recover(t.Context(), o); err == nil || !strings.Contains(err.Error(), "confirm:") {
		t.Errorf("error without Confirm = %v, want a request to confirm", err)
	}
}
