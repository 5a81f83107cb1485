// Package frameworks compares merged files with the programs that read them. It holds only tests.
//
// A generator writes seeded sets of files. A reader loads each set's sources in order, and then
// Conclave's render of them. The two results must be equal, unless the render warns or refuses.
// At most 5 % of the sets may get a warning although the results are equal.
//
// testdata/answers has each reader's verdicts on the first sets, so go test needs no reader.
// The release tier runs the readers themselves, the recipes of the manual, and clients from openapi-generator.
// It also checks that PyYAML and SnakeYAML read the same values from renders, patches and exports.
// After a change to a generator or to a render's bytes, record the verdicts again:
//
//	CONCLAVE_TIER=release go test -timeout 1h ./test/e2e/frameworks -run RealReaders -record
package frameworks
