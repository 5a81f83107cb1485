// Package dist tests what users install: a release archive, programs from go install, and the readers' packages.
//
// All must run outside the checkout and report their version. The tests build only for this platform, and make
// dist builds for the others.
//
// make test-long runs those tests. A short test checks that Dependabot watches every manifest.
package dist
