package configexport

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestWorkloadListedLate(t *testing.T) {
	for name, rollout := range map[string]*v1.ExportRollout{"with a rollout": {}, "without": nil} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "Deployment", "")
			s.export().Spec.Rollout = rollout
			worker := &appsv1.Deployment{Spec: *s.deployment().Spec.DeepCopy()}
			worker.Name = "worker"
			worker.Spec.Selector.MatchLabels["app"] = "worker"
			worker.Spec.Template.Labels["app"] = "worker"
			s.add(worker)
			s.run(time.Minute)
			s.stable = "better"
			s.run(2 * time.Minute)

			s.export().Spec.Restart = append(s.export().Spec.Restart, v1.Workload{Kind: "Deployment", Name: "worker"})
			s.untilReady("CandidateBlocked: The ConfigMap is current, but Deployment worker was listed after")
			s.require(len(s.objects["Deployment/worker"].GetLabels()) == 0, "want no digest label on the worker")

			worker.Spec.Template.Annotations = map[string]string{"kubectl.kubernetes.io/restartedAt": "now"}
			s.untilReady("Synced")
			for _, mode := range s.modes() {
				s.require(mode == "better", "want the new content in all pods")
			}
		})
	}
}
