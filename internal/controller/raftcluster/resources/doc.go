// Package resources builds the Kubernetes objects of a RaftCluster. Each kind has a
// file, and each object has a golden file in testdata.
//
//   - The same [Input] gives the same objects, byte for byte.
//   - Every pod meets the restricted Pod Security Standard and has a read-only root
//     file system.
//   - The pod template doesn't depend on the number of members, so scaling restarts
//     no pod.
//
// The package does no I/O and reads no clock or random source. Package plan calls it
// and decides when to apply an object.
package resources
