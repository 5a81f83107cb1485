// Package sim is the folder of the deterministic simulators. Package cluster runs Raft members and their stores through
// faults, and package fleet runs rollouts with their readers. Each has planted bugs that it must catch.
package sim
