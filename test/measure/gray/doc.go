// Command gray measures what readers see during a gray failure: a fault that leaves one member of three
// running, but unable to keep up. It measures Conclave, etcd and Consul in the same way.
//
// A trial applies one fault to one new cluster. It runs in a copy of this program, with its own network
// namespaces and mounts, and has no route to any other host. Real members run behind stand-ins for the kubelet
// (member.go), the Service (service.go) and the operator (operator.go). A trial removes its processes, mounts and
// namespaces when it ends, also after Ctrl-C.
//
// Each trial leaves a directory with result.json, logs and metrics. The summary covers all such directories, so
// one row can be measured again without the others. A run fails if a history of Conclave isn't linearizable, or if
// one of its members doesn't return to the Service. A missed target doesn't fail it.
//
// A trial can run a scene instead of a fault (scenes.go). The members then have CPU quotas, and thousands of
// readers wait for changes. A scene shows whether the cluster makes an overload worse. Unlike a fault, it has limits,
// and a run fails unless Conclave stays within them. Two scenes instead write large values despite a slow follower, and
// count the bytes that the members send (scenes_large.go).
//
// make bench-gray runs the faults, and make bench-overload the scenes, as root on Linux.
// results.md has the results, and README.md the method.
package main
