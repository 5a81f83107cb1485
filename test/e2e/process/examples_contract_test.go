//go:build linux

package process

import (
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestExamplePythonContract runs the tests of forks and of an asynchronous apply against a member.
func TestExamplePythonContract(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	python, _, _ := interpreters(t)
	f := newExampleFixture(t, 1, []exampleProgram{{"python", append(python, "testdata/reader_contract.py")}})
	f.env = []string{"PYTHONPATH=" + examplesDir}
	mustSucceed(t, f.awaitExit(f.startPods()[0]))
}

// These programs have an apply whose call does nothing but return a generator.
const (
	pythonGenerator = `from reader import ConfigReader
reader = ConfigReader("pay", "live", "app.yaml", lambda config: (yield))
reader.start()
reader.wait_ready(600)`
	nodeGenerator = `import { ConfigReader } from './reader.mjs';
const reader = new ConfigReader('pay', 'live', 'app.yaml', async function* () {});
reader.start();
await reader.waitReady(600_000);`
)

func TestExampleReadersRefuseAGenerator(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	programs := buildApps(t, pythonGenerator, nodeGenerator, javaScript)
	programs = slices.DeleteFunc(programs, func(p exampleProgram) bool { return p.language == "java" })
	f := newExampleFixture(t, 1, programs)
	f.awaitLogged(f.startPods(), "apply is a generator", 1)
	f.awaitState(f.pods, client.ReaderRejected)
}
