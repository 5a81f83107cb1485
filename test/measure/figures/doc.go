// Figures makes the manual's charts and tables of measurements. It reads the results.md that test/measure/bench and
// test/measure/gray have recorded, and measures nothing itself. Run it in the repository's root:
//
//	go run ./test/measure/figures
package main
