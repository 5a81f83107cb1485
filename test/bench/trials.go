package main

import "time"

// trial is a workload, its baseline and its targets.
type trial struct {
	id, title string
	// ours is Conclave's load. The baseline is the same load on etcd, unless baseline or alone is set.
	ours work
	// baseline is another load on Conclave, called baselineName.
	baseline     work
	baselineName string
	alone        bool
	// share is the number of clients on one connection in etcd's second mode, or 0 without one.
	share int
	// long trials run for all of --seconds, because memory and snapshots need time to build up.
	// The others run for three fifths.
	long bool
	// burst trials end with their work, so they can't be profiled.
	burst   bool
	targets []target
}

// Clients on a shared etcd connection.
const (
	sharedWorkers  = 16
	sharedWatchers = 100
)

const oneValue = "one value"

var trials = []trial{
	againstValue("R1", "render 2,000 unchanged keys", documentLoad{keys: 2000}),
	againstValue("R1-busy", "render while other prefixes are written", documentLoad{keys: 2000, busy: true}),
	againstValue("R2", "304 for 2,000 keys", documentLoad{keys: 2000, conditional: true}),
	againstValue("R2-20k", "304 for 20,000 keys", documentLoad{keys: 20_000, conditional: true}),
	{id: "R3", title: "read a prefix of 200 keys", ours: documentLoad{keys: 200}.run, share: sharedWorkers, targets: rateOf(10)},
	{
		id: "R4", title: "last of 5,000 waiting readers", burst: true,
		ours: fleet{readers: 5000}.run, baseline: fleet{readers: 5000, asValue: true}.run, baselineName: oneValue,
		targets: []target{
			{figure: lastReader, bound: 1.5},
			{title: "renders per node and change", figure: renders, bound: 1},
			{title: "compressions per node and change", figure: compressions, bound: 1},
		},
	},
	{
		id: "R5", title: "reply size with gzip", ours: documentLoad{keys: 2000, gzip: true}.run, alone: true,
		targets: []target{
			{figure: replySize, bound: 1},
			{title: "compressions per node for all requests", figure: compressions, bound: 1},
		},
	},
	{id: "B1", title: "import 20,000 keys", burst: true, ours: importKeys, baseline: putKeys, baselineName: "single puts", targets: rateOf(10)},
	{id: "W1", title: "put 256 B, 1 client", ours: workload{clients: 1, size: 256, at: leader, do: put}.run, targets: rateOf(0.96)},
	{
		id: "W2", title: "put 256 B, 256 clients", ours: workload{clients: 256, size: 256, do: put}.run, share: sharedWorkers, long: true,
		targets: append(rateOf(1.3), target{id: "M1", title: "resident memory under W2", figure: memory, bound: 1}),
	},
	{
		id: "W3", title: "put 64 KiB, 64 clients", share: sharedWorkers, long: true,
		ours: workload{clients: 64, size: 64 << 10, do: put}.run, targets: rateOf(1.2),
	},
	{
		id: "W4", title: "linearizable get, 256 clients", share: sharedWorkers,
		ours: workload{clients: 256, size: 256, at: leader, do: get(true)}.run, targets: rateOf(1.32),
	},
	{
		id: "W5", title: "local get, 256 clients", share: sharedWorkers,
		ours: workload{clients: 256, size: 256, do: get(false)}.run, targets: rateOf(1.1),
	},
	{
		id: "W7", title: "delivery p99, 5,000 watchers", share: sharedWatchers,
		ours: watchLoad{watchers: 5000, rate: 10, size: 1 << 10}.run, targets: []target{{figure: p99, bound: 0.32}},
	},
}

func rateOf(least float64) []target { return []target{{figure: rate, bound: least}} }

// againstValue compares a rendered prefix with one value of the same bytes.
func againstValue(id, title string, l documentLoad) trial {
	value := l
	value.asValue = true
	return trial{id: id, title: title, ours: l.run, baseline: value.run, baselineName: oneValue, targets: rateOf(0.8)}
}

// contenders returns Conclave first, then its baselines.
func (t trial) contenders(ours conclave, peer etcd) []contender {
	all := []contender{{ours, t.ours}}
	if t.alone {
		return all
	}
	if t.baseline != nil {
		ours.label = t.baselineName
		return append(all, contender{ours, t.baseline})
	}
	all = append(all, contender{peer, t.ours})
	if t.share > 0 {
		peer.label, peer.share = "etcd shared", t.share
		all = append(all, contender{peer, t.ours})
	}
	return all
}

// timed returns the plan with this trial's durations.
func (t trial) timed(p plan) plan {
	if !t.long {
		p.warm, p.long = p.warm*3/5, p.long*3/5
	}
	return p
}

func asDuration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
