package main

import "time"

// benchmark is a workload, its baseline and its targets.
type benchmark struct {
	id, title string
	// ours is the workload for Conclave. The baseline is the same workload on etcd, unless baseline, noBaseline
	// or consul is set.
	ours workloadFunc
	// baseline is another load on Conclave, called baselineName.
	baseline     workloadFunc
	baselineName string
	noBaseline   bool
	// consul makes the same load on Consul the baseline.
	consul  bool
	cluster clusterConfig
	// workersPerConn, if above 0, adds a second etcd baseline in which this many clients share each connection.
	workersPerConn int
	// long makes the benchmark run for all of --seconds, because memory and snapshots need time to build up.
	// Other benchmarks run for three fifths of it.
	long bool
	// burst marks a benchmark that does a fixed amount of work instead of a steady load, so it can't be
	// profiled.
	burst   bool
	targets []target
}

// Clients on a shared etcd connection.
const (
	sharedWorkers  = 16
	sharedWatchers = 100
)

const oneValue = "one value"

// benchmarks lists all benchmarks. A target's bound is usually a ratio of Conclave's result to the baseline's:
// {metric: lastReader, bound: 1.5} allows 1.5 times the baseline's time. The bounds of counts, readerMemory and
// heldReaders are absolute (see targets.go).
var benchmarks = []benchmark{
	againstValue("R1", "render 2,000 unchanged keys", documentLoad{keys: 2000}),
	againstValue("R1-busy", "render while other prefixes are written", documentLoad{keys: 2000, busy: true}),
	againstValue("R2", "304 for 2,000 keys", documentLoad{keys: 2000, conditional: true}),
	againstValue("R2-20k", "304 for 20,000 keys", documentLoad{keys: 20_000, conditional: true}),
	{
		id:             "R3",
		title:          "read a prefix of 200 keys",
		ours:           documentLoad{keys: 200}.run,
		workersPerConn: sharedWorkers,
		targets:        minThroughputRatio(4),
	},
	{
		id: "R4", title: "last of 5,000 waiting readers", burst: true,
		ours:     fleet{readers: 5000, keys: 2000, gzip: true}.run,
		baseline: fleet{readers: 5000, keys: 2000, gzip: true, asValue: true}.run, baselineName: oneValue,
		targets: []target{
			{metric: lastReader, bound: 1.5},
			{title: "renders per node and change", metric: renders, bound: 1},
			{title: "compressions per node and change", metric: compressions, bound: 1},
		},
	},
	{
		id: "R5", title: "reply size with gzip", ours: documentLoad{keys: 2000, gzip: true}.run, noBaseline: true,
		targets: []target{
			{metric: replySize, bound: 1},
			{title: "compressions per node for all requests", metric: compressions, bound: 1},
		},
	},
	perReader("memory per poll, 5,000 over TLS", fleetOf(5000).run),
	perReader("memory per poll, 15,000 over TLS", fleetOf(15_000).run),
	perReader("memory per watch, 5,000 over TLS", fleetOf(5000).watch),
	perReader("memory per watch, 15,000 over TLS", fleetOf(15_000).watch),
	{
		id: "F2", title: "readers on a full member of 512 MiB", burst: true, noBaseline: true,
		ours:    fleet{readers: 13_000, keys: fleetKeys, full: true}.run,
		cluster: clusterConfig{members: 1, secure: true, memoryLimit: "512MiB"},
		targets: []target{{metric: heldReaders, bound: 12_000}},
	},
	againstBare("last of 5,000 readers of 200 keys", false),
	againstBare("last of 5,000 readers over TLS", true),
	{
		id: "F3-consul", title: "last of 5,000 readers over TLS", ours: fleetOf(5000).run, burst: true, consul: true,
		cluster: clusterConfig{members: 1, secure: true}, targets: []target{{metric: lastReader}},
	},
	{
		id: "F4", title: "10,000 TLS readers return after a kill", burst: true, cluster: clusterConfig{secure: true},
		ours: reconnect{fleet: fleetOf(10_000)}.run, baseline: reconnect{fleet: fleetOf(10_000), handshakeOnly: true}.run,
		baselineName: "handshakes",
		targets:      []target{{metric: lastReader, bound: 2}, {title: "elections meanwhile", metric: elections, bound: 0}},
	},
	{
		id: "F5", title: "CPU for a 304", cluster: clusterConfig{members: 1},
		ours:     documentLoad{keys: 2000, conditional: true}.run,
		baseline: documentLoad{keys: 2000, conditional: true, bare: true}.run, baselineName: "bare net/http",
		targets: []target{{metric: cpuPerRead, bound: 1.25}},
	},
	{id: "H1", title: "plain HTTP get at a follower, 64 connections", ours: plainReads, targets: []target{{metric: rate}}},
	{
		id: "H1-consul", title: "plain HTTP get at one member, 64 connections", ours: plainReads, consul: true,
		cluster: clusterConfig{members: 1}, targets: []target{{metric: rate}},
	},
	{
		id: "I1", title: "CPU of an idle member", ours: idle, cluster: clusterConfig{memoryLimit: "512MiB", podTiming: true},
		targets: []target{{metric: idleCPU, bound: 1}},
	},
	{
		id:           "B1",
		title:        "import 20,000 keys",
		burst:        true,
		ours:         importKeys,
		baseline:     putKeys,
		baselineName: "single puts",
		targets:      minThroughputRatio(10),
	},
	{
		id:      "W1",
		title:   "put 256 B, 1 client",
		ours:    workload{clients: 1, size: 256, connectTo: leader, do: put}.run,
		targets: minThroughputRatio(1.1),
	},
	{
		id: "W2", title: "put 256 B, 256 clients", ours: workload{clients: 256, size: 256, do: put}.run,
		workersPerConn: sharedWorkers, long: true,
		targets: append(minThroughputRatio(1.1), target{
			id:     "M1",
			title:  "resident memory under W2",
			metric: memory,
			bound:  1,
		}),
	},
	{
		id: "M2", title: "memory of 50 files with 100 versions each", burst: true, long: true,
		ours: edits{files: 50, size: 50_000, versions: 100}.run,
		targets: []target{
			{metric: memory, bound: 0.2},
			{title: "the same after a restart", metric: restarted, bound: 0.2},
			{title: "the peak of that restart", metric: restartPeak, bound: 1.3},
		},
	},
	largeValues("W3", "put 64 KiB of YAML, 64 clients", yamlCorpus, 1.5),
	largeValues("W3-random", "put 64 KiB of random bytes, 64 clients", randomCorpus, 0.9),
	{
		id: "W4", title: "linearizable get, 256 clients", workersPerConn: sharedWorkers,
		ours: workload{clients: 256, size: 256, connectTo: leader, do: get(true)}.run, targets: minThroughputRatio(1.1),
	},
	{
		id: "W5", title: "local get, 256 clients", workersPerConn: sharedWorkers,
		ours: workload{clients: 256, size: 256, do: get(false)}.run, targets: minThroughputRatio(1.1),
	},
	{
		id: "W7", title: "delivery p99, 5,000 watchers", workersPerConn: sharedWatchers,
		ours: watchLoad{watchers: 5000, rate: 10, size: 1 << 10}.run, targets: []target{{metric: p99, bound: 0.32}},
	},
}

// minThroughputRatio returns the target that Conclave's throughput is at least lowest times the baseline's.
func minThroughputRatio(lowest float64) []target { return []target{{metric: rate, bound: lowest}} }

// againstValue compares a rendered prefix with one value of the same bytes.
func againstValue(id, title string, l documentLoad) benchmark {
	value := l
	value.asValue = true
	return benchmark{
		id:           id,
		title:        title,
		ours:         l.run,
		baseline:     value.run,
		baselineName: oneValue,
		targets:      minThroughputRatio(0.8),
	}
}

// fleetKeys is the size of the document in F1 to F4.
const fleetKeys = 200

func fleetOf(readers int) fleet { return fleet{readers: readers, keys: fleetKeys} }

// perReader returns a benchmark of the memory that each waiting reader costs, in KiB.
func perReader(title string, ours workloadFunc) benchmark {
	return benchmark{
		id: "F1", title: title, ours: ours, burst: true, noBaseline: true, cluster: clusterConfig{members: 1, secure: true},
		targets: []target{{metric: readerMemory, bound: 21}},
	}
}

// againstBare returns a benchmark that compares Conclave's long polls with those of a minimal server.
func againstBare(title string, secure bool) benchmark {
	return benchmark{
		id: "F3", title: title, ours: fleetOf(5000).run, burst: true, cluster: clusterConfig{members: 1, secure: secure},
		baseline: fleet{readers: 5000, keys: fleetKeys, bare: true}.run, baselineName: "bare server",
		targets: []target{{metric: lastReader, bound: 2}},
	}
}

// largeValues returns a benchmark that puts 64 KiB values. It raises the quota to etcd's, because 10,000 such
// values exceed the default.
func largeValues(id, title string, corpus func() []byte, lowest float64) benchmark {
	return benchmark{
		id: id, title: title, workersPerConn: sharedWorkers, long: true, cluster: clusterConfig{quota: largeQuota},
		ours: workload{clients: 64, size: 64 << 10, do: putExcerpts(corpus)}.run, targets: minThroughputRatio(lowest),
	}
}

// contenders returns Conclave first, then its baselines.
func (b benchmark) contenders(ours conclave, etcdSystem etcd, consulProgram string) []contender {
	ours.clusterConfig = b.cluster
	all := []contender{{ours, b.ours}}
	if b.noBaseline {
		return all
	}
	if b.consul {
		return append(all, contender{consul{program: consulProgram, dataDir: ours.dataDir, secure: b.cluster.secure}, b.ours})
	}
	if b.baseline != nil {
		ours.label = b.baselineName
		return append(all, contender{ours, b.baseline})
	}
	all = append(all, contender{etcdSystem, b.ours})
	if b.workersPerConn > 0 {
		etcdSystem.label, etcdSystem.workersPerConn = "etcd shared", b.workersPerConn
		all = append(all, contender{etcdSystem, b.ours})
	}
	return all
}

// timed returns the plan with this benchmark's durations.
func (b benchmark) timed(p plan) plan {
	if !b.long {
		p.warmUp, p.duration = p.warmUp*3/5, p.duration*3/5
	}
	return p
}

func asDuration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
