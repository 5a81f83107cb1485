package identity

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

func TestTokenExpiresSoon(t *testing.T) {
	const day = 24 * time.Hour
	for _, test := range []struct {
		lifetime, left time.Duration
		soon           bool
		count          int
	}{
		{90 * day, 15 * day, false, 0},
		{90 * day, 13 * day, true, 1},
		{90 * day, -day, false, 0},
		{8 * day, 3 * day, false, 0},
		{8 * day, day, true, 1},
		{day, time.Hour, true, 0},
	} {
		expires := time.Now().Add(test.left)
		_, token := access.NewToken("ci", expires.Add(-test.lifetime), expires)
		policy := new(access.Policy).With("", &access.Document{Tokens: []access.Token{token}})
		soon, count := TokenExpiresSoon(new(token.Caller())), CountExpiringTokens(policy)
		if soon != test.soon || count != test.count {
			t.Errorf("%v of %v left: got %t and %d, want %t and %d",
				test.left, test.lifetime, soon, count, test.soon, test.count)
		}
	}
}
