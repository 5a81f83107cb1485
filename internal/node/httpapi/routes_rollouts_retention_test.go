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
