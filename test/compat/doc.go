// Package compat checks the work tree against records of the releases. It holds
// only tests, and the records need no git history. Never rewrite a fixture.
//
//	testdata/stores     data directories, with the answers and the state hash of their node
//	testdata/backups    backup files, with the answers of the store that they hold
//	testdata/forks      fork backups, with the answers of the member that saved them
//	testdata/copies     the agent's copies, with what its program got
//	testdata/renders    writes, and the bytes and ETags of their renders in every format
//	testdata/contexts   the file of conclave context
//	testdata/followers  the file of conclave log --follow --state, with its store
//	testdata/exports    the status of a ConfigExport at each step of a rollout
//	testdata/protect    the folder of conclave protect, with the manifests that it was generated for
//	testdata/postrender the output of conclave protect --post-render with one copy, and its input
//	testdata/templates  the same with a copy for each template
//	testdata/surface    the latest release's documented names, one fact a line
//
// make test checks the fixtures of the latest release, but only one of its stores. It checks the surface except for
// commands and exit codes. make ci checks the complete surface and all fixtures. The surface has no CEL rules.
//
// Each release wrote its own fixtures, because the current encoder would hide its own mistakes. For 0.3.0, an earlier
// build of the same feature level wrote the stores, backup and copies.
//
// A store measures age by the elapsed time in its log, so idempotency keys and
// history don't expire in a fixture. An encrypted fixture holds its key.
//
// A new surface fact passes; a missing or changed one fails. Edit a line only for a change that breaks no user, such
// as a raised limit, or for a break whose upgrade step is in the changelog.
//
// With -record, each test first records a new fixture. For a new feature level, add its
// writes to writeScenario and record the work tree:
//
//	go test ./test/compat -short -record level10 -run 'Stores|Backups|Copies'
//
// Right after a release, add it to release.All and record it with its own programs. That replaces the
// surface, which it reads from the release's source. So record before you move a package:
//
//	go test ./test/compat -short -record VERSION
//
// When the work on the next version begins, let the tests of upgrades start from the new release: set upgradeBase in
// package release, and release and release_commit in test/e2e/kube.sh.
//
// Clusters of mixed versions are tested in test/e2e/process/upgrade_test.go.
package compat
