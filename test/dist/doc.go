// Package dist tests what users install: a release archive, and programs from
// go install.
//
// It promises that both run outside the checkout and report their version.
//
// It never builds for another platform; make dist does.
//
// make test-long runs those tests. A short one checks that Dependabot watches every manifest.
package dist
