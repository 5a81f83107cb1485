// Package measure is the folder of the benchmarks. The module bench compares rates and latencies with etcd's, and gray
// measures reads while a member is broken. The command figures copies their results into the manual.
package measure
