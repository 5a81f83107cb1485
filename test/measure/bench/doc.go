// Command bench measures Conclave against its targets, and against etcd, Consul or nginx where they have a counterpart.
// benchmarks.go lists the workloads and targets, and README.md describes the method.
// Subcommands measure each feature, take profiles and run a soak test.
package main
