package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestStartKeepsFewerReleasesNearQuota(t *testing.T) {
	for name, c := range map[string]struct {
		settingsPath string
		quotaBytes   int
		want         int
	}{
		"an ample quota":          {"/v1/settings/pay", 8 << 20, 5},
		"a half full namespace":   {"/v1/settings/pay", 1 << 20, 3},
		"a half full whole store": {"/v1/settings", 1 << 20, 3},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEnvironments(t)
			e.ok("admin", jsonPut(c.settingsPath, fmt.Sprintf(`{"quotaBytes":%d}`, c.quotaBytes)))
			// Five releases of this value and the live key would exceed 1 MiB.
			for i := range 8 {
				e.set("prod/k", fmt.Sprint(i, strings.Repeat("x", 200_000)))
				e.ok("b", rolloutOf("prod", `"start","now":true`))
			}
			got := 0
			for _, release := range e.store.Current().Releases("pay") {
				if strings.HasPrefix(release.Name, "prod-r") {
					got++
				}
			}
			if got != c.want {
				t.Errorf("prod has %d releases, want %d", got, c.want)
			}
			e.ok("b", rolloutOf("prod", `"undo"`)).wantText(t, `"state":"undone"`)
		})
	}
}

func TestWithdrawnReleaseStaysNearQuota(t *testing.T) {
	for _, reversal := range [][]string{{`"start"`, `"withdraw"`}, {`"start","now":true`, `"undo"`}} {
		e := newEnvironments(t)
		e.ok("admin", jsonPut("/v1/settings/pay", `{"quotaBytes":1048576}`))
		e.set("filler", strings.Repeat("x", 600_000))
		e.set("prod/k", "good")
		e.ok("b", rolloutOf("prod", `"start","now":true`))
		e.set("prod/pool", "bad")
		for _, action := range reversal {
			e.ok("b", rolloutOf("prod", action))
		}
		bad := e.store.Current().Channel("pay", "prod").Rollout.Release.Name
		for i := range 3 {
			e.set("prod/other", fmt.Sprint(i))
			got := e.ok("b", forced(rolloutOf("prod", `"start"`))).header.Get("Conclave-Warning")
			if !strings.Contains(got, bad) {
				t.Errorf("start %d after %s: got the warning %q, want one of %s", i+1, reversal[1], got, bad)
			}
		}
	}
}

func TestWithdrawnReleaseGivesWayToItsFix(t *testing.T) {
	e := newEnvironments(t)
	e.ok("admin", jsonPut("/v1/settings/pay", `{"quotaBytes":1048576}`))
	// The quota holds the live key and three releases of it.
	for _, actions := range [][]string{
		{`"start","now":true`}, {`"start","now":true`}, {`"start"`, `"withdraw"`}, {`"start"`},
	} {
		e.set("prod/k", fmt.Sprint(e.store.Revision(), strings.Repeat("x", 230_000)))
		for _, action := range actions {
			e.ok("b", rolloutOf("prod", action))
		}
	}
}

func TestWithdrawnReleaseStaysIfItsFixNeverFits(t *testing.T) {
	e := newEnvironments(t)
	e.ok("admin", jsonPut("/v1/settings/pay", `{"quotaBytes":1048576}`))
	for _, actions := range [][]string{{`"start","now":true`}, {`"start"`, `"withdraw"`}} {
		e.set("prod/k", fmt.Sprint(e.store.Revision()))
		for _, action := range actions {
			e.ok("b", rolloutOf("prod", action))
		}
	}
	withdrawn := e.store.Current().Channel("pay", "prod").Rollout.Release.Name
	e.set("prod/k", strings.Repeat("x", 600_000))
	e.by("b", rolloutOf("prod", `"start"`)).wantText(t, `"code":"quota_exceeded"`)
	if _, err := e.store.Current().Release("pay", withdrawn); err != nil {
		t.Errorf("Release(%s) after a refused start: %v, want the withdrawn release", withdrawn, err)
	}
}
