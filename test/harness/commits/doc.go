// Package commits makes random, ordinary commits of a service whose ConfigSet has spec.environments, and says what the
// pods of each environment must run after each.
//
// RandomChange makes the edits of a broken tool too, for the tests that compare the refusals of each interface.
//
// The same seed gives the same commits. It never imports the product.
//
// The tests of internal/controller/configsync deploy them to simulated kubelets, and test/e2e/kube to real ones.
package commits
