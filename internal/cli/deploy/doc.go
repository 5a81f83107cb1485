// Package deploy holds the commands that serve deploy tools. Package cli adds them to the tree.
//
// They never contact a store, and change nothing in Kubernetes.
//
//	protect.go    the protect command, built on package protect
//	manifests.go  reading manifests from files and folders
//	postrender.go protect --post-render, and its report
//	wait.go       the wait command, which follows a ConfigSet's rollout
//	configset.go  reading a ConfigSet and its sources through kubectl
package deploy
