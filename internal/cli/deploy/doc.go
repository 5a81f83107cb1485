// Package deploy holds the commands that serve deploy tools. Package cli adds them to the tree.
//
// They never contact a store, and change nothing in Kubernetes.
//
//	protect.go    protect, whose work is in package protect
//	manifests.go  reading its files and folders
//	postrender.go protect --post-render, and its report
//	wait.go       wait, which follows a ConfigSet's verdict
//	configset.go  reading a ConfigSet and its sources through kubectl
package deploy
