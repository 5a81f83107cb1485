package configexport

import (
	"testing"
	"time"
)

func TestAnExportRestsOnlyWhileItsPodsWorkOnTheStableContent(t *testing.T) {
	for name, disturb := range map[string]func(*stage){
		"a rollout":           func(s *stage) { s.start("better") },
		"unready pods":        func(s *stage) { s.revoked = s.stable },
		"no replicas":         func(s *stage) { *s.deployment().Spec.Replicas = 0 },
		"a paused Deployment": func(s *stage) { s.deployment().Spec.Paused = true },
		"a recent exit":       func(s *stage) { s.deployment().Spec.Template.Spec.Containers[0].Image = "stumbling" },
		"a failed trial pod": func(s *stage) {
			s.start("crash")
			s.settle()
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, "Deployment", "")
			s.require(s.calm, "the export rests at first")
			disturb(s)
			s.run(tick)
			for range 20 * time.Second / tick {
				s.run(tick)
				s.require(!s.calm, "the export keeps looking")
			}
		})
	}
}
