package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The operator needs an API server and simulated pods, which the tests of package configsync have. So each of its rows
// runs a benchmark of that package, with a member of its own.

const (
	// assetsVariable names the directory of the API server's programs.
	assetsVariable = "KUBEBUILDER_ASSETS"
	// servicesPerResource makes the operator's input smaller than the others, so that it fits a small API server.
	servicesPerResource = 10
)

// An operatorFeature is a benchmark, with its flags for a number of resources.
type operatorFeature struct {
	title string
	flags func(count int) string
}

var operatorFeatures = []operatorFeature{
	{"a wave of importers", func(count int) string {
		return fmt.Sprintf("-bench=ImportWave -importers=%d", count)
	}},
	{"a bad and a good change of a tenth of the Deployments", func(count int) string {
		return fmt.Sprintf("-bench=Operator -deployments=%d -rollouts=%d", count, max(1, count/10))
	}},
}

// measure runs the benchmark. The working directory must be the repository's root.
func (f operatorFeature) measure(ctx context.Context, services int) (featureCost, error) {
	line := "test ./internal/controller/configsync -run=^$ -benchtime=1x " + f.flags(max(1, services/servicesPerResource))
	out, err := exec.CommandContext(ctx, "go", strings.Fields(line)...).CombinedOutput()
	if err != nil {
		return featureCost{}, fmt.Errorf("go %s: %w\n%s", line, err, out)
	}
	return parseOperatorCost(string(out))
}

// parseOperatorCost reads the output of a benchmark, in which each number precedes its unit.
func parseOperatorCost(out string) (cost featureCost, err error) {
	words := strings.Fields(out)
	figure := func(unit string) float64 {
		at := slices.Index(words, unit)
		if at > 0 {
			if value, parseErr := strconv.ParseFloat(words[at-1], 64); parseErr == nil {
				return value
			}
		}
		err = fmt.Errorf("the benchmark's output has no figure in %s:\n%s", unit, out)
		return 0
	}
	usageBy := func(process string) usage {
		return usage{time.Duration(figure(process+"-ms")) * time.Millisecond, int64(figure(process+"-MiB") * (1 << 20))}
	}
	cost = featureCost{client: usageBy("operator"), member: usageBy("member")}
	return cost, err
}
