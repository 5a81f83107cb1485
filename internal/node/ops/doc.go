// Package ops is the folder of the packages that operate a member in its cluster. They form the cluster, keep its
// settings and capacity, and serve the operations port with its health checks, metrics and admin routes.
//
// They may import every other folder of the node. The folder itself has no code.
package ops
