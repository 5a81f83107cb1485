package cli

import (
	"strings"
	"testing"
)

// newServing returns a store whose channel live serves app/v=good.
func newServing(t *testing.T) *apiFixture {
	g := newAPIFixture(t)
	for _, line := range []string{
		"put pay app/v --value good",
		"channel set pay live --prefix app/", "rollout start pay live",
	} {
		g.want(line, "", 0, "")
	}
	return g
}

func TestEveryWriteUnderAChannelSaysThatReadersLackIt(t *testing.T) {
	g := newServing(t)
	g.save("in.json", `{"a":"1","b":"2"}`)
	for _, c := range [][2]string{
		{"put pay app/j.json - --type application/json", `{"a":1}`},
		{"patch pay app/j.json - --if-match *", `{"a":2}`}, {"delete pay app/v", ""},
		{"txn pay -", `{"then":[{"op":"put","key":"app/v","text":"x"}]}`},
		{"import pay in.json --format nested --prefix app/", ""}, {"delete pay --prefix app/ --yes", ""},
	} {
		got := g.want(c[0], c[1], 0, "")
		if strings.Count(got.err, "run: conclave rollout start pay live --prefix app/\n") != 1 ||
			strings.Contains(got.out, "channel") {
			t.Errorf("%s: got %+v, want one rollout hint, on standard error only", c[0], got)
		}
	}
	for _, line := range []string{
		"put pay other --value x", "put pay app/v --value x --dry-run", "put pay app/v --value good",
	} {
		if got := g.want(line, "", 0, ""); got.err != "" {
			t.Errorf("%s says %s", line, got.err)
		}
	}
}
