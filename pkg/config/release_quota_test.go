package config_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

// Each subset of three releases is deleted. The quota then refuses the new release until it has grown by the shortfall.
func TestReleaseShortfallAgreesWithApply(t *testing.T) {
	const quota = 200_000
	for subset := range 8 {
		l := sizedLog(t, config.FeatureLevel, 1<<20)
		l.Apply(sizedPut("pay", "app/shared", "s", 20_000), sizedPut("pay", "other", "o", 5_000))
		var deleted []*config.Release
		for i := range 3 {
			l.Apply(sizedPut("pay", "app/own", fmt.Sprint(i), 1_000<<i), makeRelease(fmt.Sprint("v", i), "app/", 0))
			if subset&(1<<i) != 0 {
				deleted = append(deleted, l.State.View().Releases("pay")[i])
			}
		}
		next := &config.MakeRelease{Namespace: "pay", Name: "next", Prefix: "app/", Revision: l.State.View().Revision}
		setQuota := func(bytes int64) {
			settings := config.NamespaceSettings{QuotaBytes: bytes}
			l.Apply(&config.PutNamespaceSettings{Namespace: "pay", NamespaceSettings: settings})
		}
		l.Apply(sizedPut("pay", "app/own", "later", 30_000))
		setQuota(quota)
		shortfall, err := l.State.View().ReleaseShortfall(*next, "", deleted)
		if err != nil {
			t.Fatal(err)
		}
		for _, release := range deleted {
			l.Apply(deleteRelease(release.Name))
		}
		for extra, want := range []error{config.ErrQuota, nil} {
			setQuota(quota + shortfall - 1 + int64(extra))
			if err := l.Apply(next).Err(); !errors.Is(err, want) {
				t.Errorf("subset %03b, a quota of the shortfall %+d: got %v, want %v", subset, extra-1, err, want)
			}
		}
	}
}
