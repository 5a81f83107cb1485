// Figures makes the manual's charts and tables of measurements. It reads the results.md that test/bench and
// test/gray have recorded, and measures nothing itself. Run it in the repository's root:
//
//	go run ./test/figures
package main
