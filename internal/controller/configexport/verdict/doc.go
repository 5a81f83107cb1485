// Package verdict decides, from evidence, whether a ConfigExport has delivered its channel's stable release.
// verdict.go has the rules, bake.go watches content that had no trial, and history.go remembers which content is
// proven. Nothing here does I/O or reads a clock.
//
// Package configexport collects the evidence, and stores the result in status.delivery. Package configset combines
// the results of all exports.
package verdict
