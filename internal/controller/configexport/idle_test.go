package configexport

import (
	"testing"
	"time"
)

func TestExportIdlesOnlyWhileHealthy(t *testing.T) {
	for name, disturb := range map[string]func(*fixture){
		"a rollout":           func(s *fixture) { s.start("better") },
		"unready pods":        func(s *fixture) { s.revoked = s.stable },
		"no replicas":         func(s *fixture) { *s.deployment().Spec.Replicas = 0 },
		"a paused Deployment": func(s *fixture) { s.deployment().Spec.Paused = true },
		"a recent exit":       func(s *fixture) { s.deployment().Spec.Template.Spec.Containers[0].Image = "stumbling" },
		"a failed trial pod": func(s *fixture) {
			s.start("crash")
			s.settle()
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "Deployment", "")
			s.require(s.idle, "the export rests at first")
			disturb(s)
			s.run(tick)
			for range 20 * time.Second / tick {
				s.run(tick)
				s.require(!s.idle, "the export keeps looking")
			}
		})
	}
}
