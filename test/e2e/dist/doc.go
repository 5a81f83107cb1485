// Package dist tests what users install: a release archive, programs from go install, and the readers' packages.
//
// All must run outside the checkout and report their version. The tests build only for this platform, and make
// dist builds for the others.
//
// make test-long runs those tests. Other tests check the input of make deploy, that the Dockerfile and make image
// give the same image, and that Dependabot watches every manifest.
package dist
