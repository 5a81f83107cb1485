package access

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

func TestAddTokenDropsLongExpiredTokens(t *testing.T) {
	now := time.Date(2001, 2, 3, 0, 0, 0, 0, time.UTC)
	d := &access.Document{
		Tokens: []access.Token{
			{Name: "old", Expires: now.AddDate(0, 0, -8)},
			{Name: "recent", Expires: now.AddDate(0, 0, -6)},
		},
	}
	if _, err := addToken(d, "new", now, time.Hour); err != nil || len(d.Tokens) != 2 || d.Tokens[0].Name != "recent" {
		t.Errorf("addToken left %+v, error %v; want the tokens recent and new", d.Tokens, err)
	}
}
