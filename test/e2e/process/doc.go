// Package process runs clusters of node processes on this machine, injects
// faults, and checks what sixteen clients saw. It holds only tests.
//
//	killed       at random moments, and at named points of the write path
//	power cut    disks are cloned under load, and nodes start from the clones
//	damaged      one bit or the end of any file in a data directory
//	disk full    on a follower, on the leader, or on all
//	disk stalled frozen file systems
//	paused       for longer than an election takes; clocks an hour off
//	cut off      by a full or partial network partition; without a quorum
//	changed      from one member to five and back
//	upgraded     from the latest release and back
//
// Clients retry writes with an idempotency key, so they know every outcome. They
// check that each write applied once, and that watches delivered all of them.
//
// The tests need Linux, and root for partitions and file systems. Faults that the
// product has no switch for are compiled in with go build -overlay: see overlayBuild.
//
// Each test names its tier: see test/harness/tier. The short tier has the tutorials, the README,
// kills, a rollout, a backup and the tests of under 2 s. The ci tier adds partitions, a
// power cut, resizing and an upgrade. The release tier repeats each fault many times, and
// runs the fault tests again with encryption. With -v, lines that start with EVIDENCE give the results.
//
// # Memory and disk limits
//
//	CONCLAVE_TIER=release go test -timeout 2h ./test/e2e/process -v -run TestMemory
//	CONCLAVE_TIER=release go test -timeout 1h ./test/e2e/process -v -run WithinTheVolume
//
// The first command runs members in cgroups (v1) of 512 MiB or 256 MiB, with a full store, the most readers, and the
// largest request of every route. The kernel must kill no member, and no acknowledged value may be lost. Each load
// prints its peak memory, and -flood-only REGEXP picks routes. Use an idle machine, because a lack of CPU causes
// elections and timeouts, and raises the peak.
//
// The second command rewrites a full store on 1 GiB without a disk_full, also while a member is down. Under
// saturating writes, a returning member may catch up only when the load ends.
//
// # Upgrades
//
//	go test ./test/e2e/process -run 'Upgrade|MixedVersions|Released'
//
// These tests run clusters of two versions under load and in partitions, with the latest release's programs. Those
// that need a running store below level 9 use 0.12.0, because later releases raise it. They build the programs once
// from the git history, into conclave/releases in the user's cache. A shallow clone skips them.
package process
