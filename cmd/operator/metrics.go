package main

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/conclave-dev/conclave/internal/controller/configchannel"
	"github.com/conclave-dev/conclave/internal/controller/configexport"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// resetControllerGauges removes the gauges that stopped controllers have set. Nothing would update them in a
// standby, so their last values could keep an alert firing.
func resetControllerGauges() {
	configsync.SyncedMetric.Reset()
	configexport.RolloutMetric.Reset()
	configchannel.StatusMetric.Reset()
	resetQueueDepths()
}

// resetQueueDepths resets workqueue_depth, which still counts the items that a stopped queue has dropped.
// controller-runtime doesn't export that gauge, but the registry returns it to a caller that registers an equal one.
func resetQueueDepths() {
	equal := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Subsystem: metrics.WorkQueueSubsystem,
		Name:      metrics.DepthKey,
		Help:      "Current depth of workqueue by workqueue and priority",
	}, []string{"name", "controller", "priority"})
	registered, _ := errors.AsType[prometheus.AlreadyRegisteredError](metrics.Registry.Register(equal))
	if depth, ok := registered.ExistingCollector.(*prometheus.GaugeVec); ok {
		depth.Reset()
	}
}
