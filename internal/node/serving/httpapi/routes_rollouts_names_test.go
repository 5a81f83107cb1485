package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// takeNames makes staging's developer create releases with the names that prod would generate next.
func (e environments) takeNames() {
	next := e.store.Revision() + 2
	for _, revision := range []uint64{next, next + 1} {
		e.ok(developer, jsonPut(fmt.Sprint("/v1/releases/pay/prod-r", revision), `{"prefix":"staging/"}`))
	}
}

func TestStartSurvivesTakenReleaseName(t *testing.T) {
	e := newEnvironments(t)
	render := getOf("/v1/render/pay?prefix=base/&overlay=prod/&channel=prod")
	const rounds = rollout.KeptReleases + 3
	for i := range rounds {
		e.set("prod/k", fmt.Sprint("fix ", i))
		e.takeNames()
		e.ok("b", rolloutOf("prod", `"start","now":true`))
		e.ok("b", render).wantText(t, fmt.Sprint("fix ", i))
		if got := e.stable("prod"); !strings.Contains(got, ".") {
			t.Fatalf("round %d: got the release %s, want a name with a suffix", i, got)
		}
	}
	byAuthor := map[string]int{}
	for _, release := range e.store.Current().Releases("pay") {
		byAuthor[release.Author]++
	}
	if byAuthor["token:b"] != rollout.KeptReleases || byAuthor["token:a"] != 2*rounds {
		t.Errorf("releases by author: got %v, want %d of token:b and all %d of token:a", byAuthor,
			rollout.KeptReleases, 2*rounds)
	}
}

func TestStartAtRevisionReusesItsSuffixedRelease(t *testing.T) {
	e := newEnvironments(t)
	e.set("prod/k", "fix")
	revision := e.store.Revision()
	e.ok(developer, jsonPut(fmt.Sprint("/v1/releases/pay/prod-r", revision), `{"prefix":"staging/"}`))
	start := rolloutOf("prod", fmt.Sprint(`"start","revision":`, revision))
	e.ok("b", start)
	first := e.store.Current().Channel("pay", "prod").Rollout.Release.Name
	e.ok("b", rolloutOf("prod", `"withdraw"`))
	e.ok("b", forced(start)).wantText(t, `"release":"`+first+`"`, `"state":"running"`)
}

func TestReleaseLimitNamesTheLargestUser(t *testing.T) {
	e := newEnvironments(t)
	made := config.MaxReleases - len(e.store.Current().Releases("pay"))
	for i := range made {
		e.ok(developer, jsonPut(fmt.Sprint("/v1/releases/pay/try-", i), `{"prefix":"staging/"}`))
	}
	e.set("prod/k", "fix")
	says := fmt.Sprintf("share this limit, and its largest user is token:a, with %d releases", made)
	e.refused("b", rolloutOf("prod", `"start"`), 507, says+` of \"staging/\"`)

	e.editAccess(func(d *access.Document) { d.Rules[0].Keys = []string{"base/"} })
	got := e.by("b", jsonPut("/v1/releases/pay/fix", `{"prefix":"prod/"}`))
	if !strings.Contains(got.body, says) || strings.Contains(got.body, "staging") {
		t.Errorf("without read on staging/: got %s, want %q without the folder", got.body, says)
	}
}
