package main

import "time"

// benchmark measures Conclave under a workload, and compares the result with a baseline. By default, the
// baseline is etcd under the same workload. The fields baseline, noBaseline and against each replace that
// default.
type benchmark struct {
	id, title string
	// work runs on a cluster of Conclave, etcd or Consul.
	work
	// operations is the size of a turn. turns is their number in a round, or 0 for defaultTurns.
	operations, turns int
	// baseline, if it has a name, is other work, which gets a Conclave cluster of its own. For example, B1 compares
	// an import with single puts. baselineName is its label in tables.
	baseline     work
	baselineName string
	noBaseline   bool
	// against, if set, names the program to compare with instead of etcd. Without it, the benchmark is skipped.
	against optionalProgram
	cluster clusterConfig
	// workersPerConn, if above 0, adds an etcd baseline in which this many clients share each connection.
	workersPerConn int
	// long makes a benchmark without turns run for all of --seconds. The others run for three fifths of it.
	long    bool
	targets []target
}

// optionalProgram names a baseline that the machine may lack.
type optionalProgram string

const (
	consulProgram optionalProgram = "Consul"
	nginxProgram  optionalProgram = "nginx"
)

// These are the values of workersPerConn for clients that read or write, and for clients that watch.
const (
	sharedWorkers  = 16
	sharedWatchers = 100
)

// These are the sizes of most turns, in operations.
const (
	readTurn  = 10_000
	writeTurn = 5000
	// A Go client pings before each of its first writes after a pause. So a turn of 256 such clients must be long, or
	// it would measure only that start. With the warm-up, a round stays below a namespace's 65,536 idempotency keys.
	ownClientTurn, ownClientTurns = 15_000, 3
)

// leaderGets is the workload of the W4 benchmarks.
var leaderGets = workload{clients: 256, size: 256, connectTo: leader, do: get(true /* linearizable */)}

// oneValueLabel names the baseline that reads a document's bytes from a single key.
const oneValueLabel = "one value"

// benchmarks lists all benchmarks. The meaning of a target's bound depends on its metric:
//   - Most bounds are ratios. {metric: lastReaderTime, bound: 1.5} allows 1.5 times the baseline's time. Without
//     a bound, the ratio is only reported.
//   - renders, compressions and elections count events. The highest count of any round must equal the bound.
//   - dialsPerReader and cpuPerReaders have absolute bounds.
//
// A documentLoad repeatedly reads all keys under a prefix, rendered as one JSON document. A fleet is thousands
// of readers that wait for such a document to change.
var benchmarks = []benchmark{
	renderBenchmark("R1", "render 2,000 unchanged keys", documentLoad{keys: 2000}),
	renderBenchmark("R1-busy", "render while other prefixes are written", documentLoad{keys: 2000, busy: true}),
	renderBenchmark("R2", "304 for 2,000 keys", documentLoad{keys: 2000, conditional: true}),
	renderBenchmark("R2-20k", "304 for 20,000 keys", documentLoad{keys: 20_000, conditional: true}),
	{
		id:             "R3",
		title:          "read a prefix of 200 keys",
		work:           work{prepare: documentLoad{keys: 200}.prepare},
		operations:     2000,
		workersPerConn: sharedWorkers,
		targets:        minThroughputRatio(4),
	},
	{
		id:             "R3-go",
		title:          "list 200 keys, 64 Go clients",
		work:           work{prepare: listLoad{keys: 200}.prepare},
		operations:     2000,
		cluster:        clusterConfig{workersPerGoClient: 1},
		workersPerConn: sharedWorkers,
		targets:        minThroughputRatio(1),
	},
	{
		id:           "R4",
		title:        "last of 5,000 waiting readers",
		work:         work{run: fleet{readers: 5000, keys: 2000, gzip: true}.run},
		baseline:     work{run: fleet{readers: 5000, keys: 2000, gzip: true, asValue: true}.run},
		baselineName: oneValueLabel,
		targets: []target{
			{metric: lastReaderTime, bound: 1.5},
			{title: "renders per node and change", metric: renders, bound: 1},
			{title: "compressions per node and change", metric: compressions, bound: 1},
		},
	},
	{
		id:         "R5",
		title:      "reply size with gzip",
		work:       work{prepare: documentLoad{keys: 2000, gzip: true}.prepare},
		operations: 5000,
		noBaseline: true,
		targets: []target{
			// The reply must be no larger than it is without gzip.
			{metric: replySize, bound: 1},
			{title: "compressions per node for all requests", metric: compressions, bound: 1},
		},
	},
	readerMemoryBenchmark("memory per poll, 5,000 over TLS", fleetOf(5000).run),
	readerMemoryBenchmark("memory per poll, 15,000 over TLS", fleetOf(15_000).run),
	readerMemoryBenchmark("memory per watch, 5,000 over TLS", fleetOf(5000).watch),
	readerMemoryBenchmark("memory per watch, 15,000 over TLS", fleetOf(15_000).watch),
	{
		id:         "F2",
		title:      "readers on a full member of 512 MiB",
		noBaseline: true,
		work:       work{run: fleet{readers: 13_000, keys: fleetKeys, fullStore: true}.run},
		cluster:    clusterConfig{members: 1, secure: true, memoryLimit: "512MiB"},
		targets:    []target{{metric: acceptedReaders}},
	},
	bareServerBenchmark("last of 5,000 readers of 200 keys", false /* secure */),
	bareServerBenchmark("last of 5,000 readers over TLS", true /* secure */),
	{
		id:      "F3-consul",
		title:   "last of 5,000 readers over TLS",
		work:    work{run: fleetOf(5000).run},
		against: consulProgram,
		cluster: clusterConfig{members: 1, secure: true},
		targets: []target{{metric: lastReaderTime}},
	},
	{
		id:           "F4",
		title:        "10,000 TLS readers return after a kill",
		cluster:      clusterConfig{secure: true},
		work:         work{run: reconnect{fleet: fleetOf(10_000)}.run},
		baseline:     work{run: reconnect{fleet: fleetOf(10_000), handshakeOnly: true}.run},
		baselineName: "handshakes",
		targets: []target{
			{metric: lastReaderTime, bound: 1.5},
			{title: "dials per reader", metric: dialsPerReader, bound: 1.2},
			{title: "elections meanwhile", metric: elections, bound: 0},
		},
	},
	{
		id:           "F5",
		title:        "CPU for a 304",
		cluster:      clusterConfig{members: 1},
		work:         work{prepare: documentLoad{keys: 2000, conditional: true}.prepare},
		operations:   readTurn,
		baseline:     work{prepare: documentLoad{keys: 2000, conditional: true, bare: true}.prepare},
		baselineName: "bare net/http",
		targets:      []target{{metric: cpuPerOperation, bound: 1.15}},
	},
	{
		id:         "H1",
		title:      "plain HTTP get at a follower, 64 connections",
		work:       work{prepare: plainReads},
		operations: readTurn,
		targets:    minThroughputRatio(3.5),
	},
	{
		id:         "H1-nginx",
		title:      "plain HTTP get at a follower, 64 connections",
		work:       work{prepare: plainReads},
		operations: readTurn,
		against:    nginxProgram,
		targets:    []target{{metric: throughput}},
	},
	{
		id:         "H1-consul",
		title:      "plain HTTP get at one member, 64 connections",
		work:       work{prepare: plainReads},
		operations: readTurn,
		against:    consulProgram,
		cluster:    clusterConfig{members: 1},
		targets:    []target{{metric: throughput}},
	},
	{
		id:         "H2",
		title:      "get over TLS with a ServiceAccount token, 64 connections",
		work:       work{prepare: plainReads},
		operations: readTurn,
		cluster:    clusterConfig{secure: true},
		noBaseline: true,
		targets:    []target{{metric: throughput}},
	},
	{
		id:      "I1",
		title:   "CPU of an idle member",
		work:    work{run: idle},
		cluster: clusterConfig{memoryLimit: "512MiB", podTiming: true},
		targets: []target{{metric: idleCPU, bound: 1}},
	},
	{
		id:             "I2",
		title:          "CPU of three members with 5,000 waiting readers",
		work:           work{run: waitingLoad{readers: 5000}.run},
		cluster:        clusterConfig{memoryLimit: "512MiB", podTiming: true},
		workersPerConn: sharedWatchers,
		targets: []target{
			{metric: clusterCPU},
			{title: "the same for each 1,000 readers", metric: cpuPerReaders, bound: 30},
		},
	},
	{
		id:           "B1",
		title:        "import 20,000 keys",
		work:         work{run: importKeys},
		baseline:     work{run: putKeys},
		baselineName: "single puts",
		targets:      minThroughputRatio(10),
	},
	{
		id:         "B2",
		title:      "load 10,000 keys in the largest transactions",
		work:       work{prepare: prepareBulkLoad},
		operations: 10_000,
		cluster:    clusterConfig{quota: largeQuota},
		targets:    minThroughputRatio(2),
	},
	{
		id:         "B3",
		title:      "put a YAML file of 5 KB with its checks, 1 client",
		work:       work{prepare: prepareFileWrites},
		operations: 200,
		targets:    []target{{metric: throughput}},
	},
	distantBenchmark("D1", "1 client", workload{clients: 1, size: 256, connectTo: leader, do: put}),
	distantBenchmark("D16", "16 clients", workload{clients: 16, size: 256, do: put}),
	distantBenchmark("D256", "256 clients", workload{clients: 256, size: 256, do: put}),
	{
		id:         "W1",
		title:      "put 256 B, 1 client",
		work:       work{prepare: workload{clients: 1, size: 256, connectTo: leader, do: put}.prepare},
		operations: 400,
		targets:    minThroughputRatio(1),
	},
	{
		id:             "W2",
		title:          "put 256 B, 256 clients",
		work:           work{prepare: workload{clients: 256, size: 256, do: put}.prepare},
		operations:     writeTurn,
		workersPerConn: sharedWorkers,
		targets: append(minThroughputRatio(1.2), target{
			id:     "M1",
			title:  "resident memory under W2",
			metric: memory,
		}),
	},
	{
		id:             "W2-go",
		title:          "put 256 B, 256 workers share Go clients",
		work:           work{prepare: workload{clients: 256, size: 256, do: put}.prepare},
		operations:     writeTurn,
		cluster:        clusterConfig{workersPerGoClient: sharedWorkers},
		workersPerConn: sharedWorkers,
		targets:        minThroughputRatio(1),
	},
	{
		id:             "W2-go-own",
		title:          "put 256 B, 256 Go clients",
		work:           work{prepare: workload{clients: 256, size: 256, do: put}.prepare},
		operations:     ownClientTurn,
		turns:          ownClientTurns,
		cluster:        clusterConfig{workersPerGoClient: 1},
		workersPerConn: sharedWorkers,
		targets:        minThroughputRatio(0.85),
	},
	{
		id:             "W2-go-plain",
		title:          "put 256 B without idempotency keys, 256 Go clients",
		work:           work{prepare: workload{clients: 256, size: 256, do: put}.prepare},
		operations:     ownClientTurn,
		turns:          ownClientTurns,
		cluster:        clusterConfig{workersPerGoClient: 1, omitsKeys: true},
		workersPerConn: sharedWorkers,
		targets:        minThroughputRatio(0.85),
	},
	{
		id:    "M2",
		title: "memory of 50 files with 100 versions each",
		long:  true,
		work:  work{run: edits{files: 50, size: 50_000, versions: 100}.run},
		targets: []target{
			{metric: memory, bound: 0.2},
			{title: "the same after a restart", metric: memoryAfterRestart, bound: 0.2},
			// This bound is relative to Conclave's own memory before the restart.
			{title: "peak of a restart with 5,000 versions", metric: restartPeak, bound: 1.3},
		},
	},
	largeValueBenchmark("W3", "put 64 KiB of YAML, 64 clients", yamlCorpus, 1.5 /* minRatio */),
	largeValueBenchmark("W3-random", "put 64 KiB of random bytes, 64 clients", randomCorpus, 0.9 /* minRatio */),
	{
		id:             "W4",
		title:          "linearizable get, 256 clients",
		workersPerConn: sharedWorkers,
		work:           work{prepare: leaderGets.prepare},
		operations:     readTurn,
		targets:        minThroughputRatio(1.1),
	},
	{
		id:             "W4-go",
		title:          "get, 256 workers share Go clients",
		cluster:        clusterConfig{workersPerGoClient: sharedWorkers},
		workersPerConn: sharedWorkers,
		work:           work{prepare: leaderGets.prepare},
		operations:     readTurn,
		targets:        minThroughputRatio(1),
	},
	{
		id:             "W4-go-own",
		title:          "linearizable get, 256 Go clients",
		cluster:        clusterConfig{workersPerGoClient: 1},
		workersPerConn: sharedWorkers,
		work:           work{prepare: leaderGets.prepare},
		operations:     readTurn,
		targets:        []target{{metric: throughput}},
	},
	{
		id:             "W5",
		title:          "local get, 256 clients",
		workersPerConn: sharedWorkers,
		work:           work{prepare: workload{clients: 256, size: 256, do: get(false /* linearizable */)}.prepare},
		operations:     readTurn,
		targets:        []target{{metric: throughput}},
	},
	{
		id:             "W7",
		title:          "delivery p99, 5,000 watchers",
		workersPerConn: sharedWatchers,
		work:           work{run: watchLoad{watchers: 5000, rate: 10, size: 1 << 10}.run},
		targets:        []target{{metric: p99, bound: 0.32}},
	},
}

// minThroughputRatio returns the target that Conclave's throughput is at least minRatio times the baseline's.
func minThroughputRatio(minRatio float64) []target {
	return []target{{metric: throughput, bound: minRatio}}
}

// renderBenchmark returns a benchmark of what rendering costs. Its baseline stores the finished document under a
// single key and reads that key, so it gets the same bytes without any rendering.
func renderBenchmark(id, title string, l documentLoad) benchmark {
	value := l
	value.asValue = true
	return benchmark{
		id:           id,
		title:        title,
		work:         work{prepare: l.prepare},
		operations:   5000,
		baseline:     work{prepare: value.prepare},
		baselineName: oneValueLabel,
		targets:      minThroughputRatio(0.8),
	}
}

// fleetKeys is the number of keys in the document of F1 to F4.
const fleetKeys = 200

func fleetOf(readers int) fleet { return fleet{readers: readers, keys: fleetKeys} }

// readerMemoryBenchmark returns a benchmark of the memory that each waiting reader costs the server.
func readerMemoryBenchmark(title string, run workloadFunc) benchmark {
	return benchmark{
		id:         "F1",
		title:      title,
		work:       work{run: run},
		noBaseline: true,
		cluster:    clusterConfig{members: 1, secure: true},
		targets:    []target{{metric: kibPerReader}},
	}
}

// bareServerBenchmark returns a benchmark that compares Conclave's long polls with those of a minimal server. If
// secure is set, the readers use TLS.
func bareServerBenchmark(title string, secure bool) benchmark {
	return benchmark{
		id:           "F3",
		title:        title,
		work:         work{run: fleetOf(5000).run},
		cluster:      clusterConfig{members: 1, secure: secure},
		baseline:     work{run: fleet{readers: 5000, keys: fleetKeys, bare: true}.run},
		baselineName: "bare server",
		targets:      []target{{metric: lastReaderTime, bound: 2}},
	}
}

// largeValueBenchmark returns a benchmark that puts 64 KiB excerpts of corpus, and must reach minRatio times
// etcd's throughput. The puts spread over 10,000 keys, which would exceed Conclave's default quota. So the
// cluster gets the same quota as etcd.
func largeValueBenchmark(id, title string, corpus func() []byte, minRatio float64) benchmark {
	return benchmark{
		id:             id,
		title:          title,
		workersPerConn: sharedWorkers,
		cluster:        clusterConfig{quota: largeQuota},
		work:           work{prepare: workload{clients: 64, size: 64 << 10, do: putExcerpts(corpus)}.prepare},
		operations:     700,
		targets:        minThroughputRatio(minRatio),
	}
}

// distantBenchmark returns a benchmark of puts between distant members, with the timeouts of a RaftCluster.
func distantBenchmark(id, clients string, w workload) benchmark {
	return benchmark{
		id:         id,
		title:      "put between distant members, " + clients,
		work:       work{prepare: w.prepare},
		operations: 10 * w.clients,
		turns:      4,
		cluster:    clusterConfig{distant: true, podTiming: true},
		targets:    []target{{metric: throughput}, {title: "p99 of the same", metric: p99}},
	}
}

// contenders returns the systems to measure, each with its work. The first of the builds comes first, then the other
// builds, and then the baselines. path is the file of the program b.against.
func (b benchmark) contenders(builds []conclave, etcdSystem etcd, path string) (all []contender) {
	for i, build := range builds {
		build.clusterConfig = b.cluster
		all = append(all, contender{system: build, work: b.work, isBuild: i > 0})
	}
	ours := builds[0]
	switch {
	case b.against == nginxProgram:
		return append(all, contender{system: nginx{program: path, dataDir: ours.dataDir}, work: b.work})
	case b.against == consulProgram:
		consulSystem := consul{program: path, dataDir: ours.dataDir, secure: b.cluster.secure}
		return append(all, contender{system: consulSystem, work: b.work})
	case b.baselineName != "":
		ours.clusterConfig = b.cluster
		ours.label = b.baselineName
		return append(all, contender{system: ours, work: b.baseline})
	case b.noBaseline, etcdSystem.program == "":
		return all
	}
	if b.cluster.distant {
		etcdSystem.delay = ours.delay
	}
	// If Conclave's workers share their clients, etcd's do too, so that both have the same number of clients.
	if b.cluster.workersPerGoClient <= 1 {
		all = append(all, contender{system: etcdSystem, work: b.work})
	}
	if b.workersPerConn > 0 {
		etcdSystem.label = "etcd shared"
		etcdSystem.workersPerConn = b.workersPerConn
		all = append(all, contender{system: etcdSystem, work: b.work})
	}
	return all
}

// scaleDurations returns p with its warm-up and duration cut to three fifths, unless the benchmark is long.
func (b benchmark) scaleDurations(p plan) plan {
	if !b.long {
		p.warmUp = p.warmUp * 3 / 5
		p.duration = p.duration * 3 / 5
	}
	return p
}

func asDuration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
