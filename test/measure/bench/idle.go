package main

import (
	"context"
	"time"
)

// idleTime is how long an idle cluster is measured. It is long enough to include the members' periodic work.
const idleTime = 15 * time.Second

// idle measures the CPU time of a cluster that has a few keys and gets no requests.
func idle(ctx context.Context, d deployment, p plan) (measurement, error) {
	if err := fill(ctx, d, 0, fleetKeys, valueOfSize(256)); err != nil {
		return measurement{}, err
	}
	return measureIdleCPU(d, p)
}

// measureIdleCPU waits for the warm-up, and then measures the servers' CPU time for idleTime.
func measureIdleCPU(d deployment, p plan) (measurement, error) {
	time.Sleep(p.warmUp)
	before, err := d.processes().cpu()
	if err != nil {
		return measurement{}, err
	}
	time.Sleep(idleTime)
	after, err := d.processes().cpu()
	return measurement{Took: idleTime, CPU: after - before}, err
}

// millicores returns the CPU use of all members together.
func (m measurement) millicores() float64 { return 1000 * m.CPU.Seconds() / m.Took.Seconds() }

// millicoresPerMember returns the mean CPU use of one member.
func (m measurement) millicoresPerMember() float64 { return m.millicores() / clusterSize }
