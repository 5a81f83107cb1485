// Command vet runs the analyzers of `go vet` on the packages that its arguments name, and on their tests.
//
// It reads dependencies from source, whereas `go vet` compiles them. That saves minutes for a platform that has
// nothing in the build cache.
package main

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/analysis/suite/vet"
	"golang.org/x/tools/go/packages"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "vet:", err)
		os.Exit(1)
	}
}

func run(patterns []string) error {
	config := &packages.Config{Mode: packages.LoadAllSyntax | packages.NeedModule, Tests: true}
	loaded, err := packages.Load(config, patterns...)
	if err != nil {
		return err
	}
	if len(loaded) == 0 {
		return fmt.Errorf("no package matches %q", patterns)
	}
	// Stop here, or each analyzer would add a line for each importer of the broken package.
	if packages.PrintErrors(loaded) > 0 {
		return errors.New("the packages above have errors")
	}
	graph, err := checker.Analyze(vet.Suite, loaded, nil)
	if err != nil {
		return err
	}
	for _, action := range graph.Roots {
		if action.Err != nil || len(action.Diagnostics) > 0 {
			const noSourceLines = -1
			printErr := graph.PrintText(os.Stderr, noSourceLines)
			return errors.Join(errors.New("the analyzers reported the problems above"), printErr)
		}
	}
	return nil
}
