package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// eventsVariable is the environment variable that names the file to which a make target appends its events.
const eventsVariable = "TEST_EVENTS"

// modulePrefix is trimmed from package names in the output.
const modulePrefix = "github.com/conclave-dev/conclave/"

// event is a line of go test -json.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
	Elapsed float64
}

// parseEvent decodes a line of go test -json. A line that isn't JSON becomes a build-output event.
func parseEvent(line []byte) event {
	var e event
	if err := json.Unmarshal(line, &e); err != nil {
		return event{Action: "build-output", Output: string(line) + "\n"}
	}
	e.Package = strings.TrimPrefix(e.Package, modulePrefix)
	return e
}

// testID names a test or a subtest. An empty test stands for the package itself.
type testID struct {
	pkg  string
	test string
}

func (id testID) String() string {
	return strings.TrimSpace(id.pkg + " " + id.test)
}

// timing is the time that a top-level test took.
type timing struct {
	id   testID
	took time.Duration
}

// tally counts the results of tests. A test that skips itself because it belongs to another tier, such as a long
// test in make test, doesn't count as skipped.
type tally struct {
	passed  int
	failed  []testID
	skips   []string
	timings []timing

	// output holds the text that each test has printed, until the test ends.
	output map[testID][]string
}

// add records an event. If the event ends a test or a package, add returns the output of that test or package.
func (t *tally) add(e event) (printed []string) {
	id := testID{e.Package, e.Test}
	if e.Action == "output" {
		if t.output == nil {
			t.output = map[testID][]string{}
		}
		t.output[id] = append(t.output[id], e.Output)
		return nil
	}
	ends := e.Action == "pass" || e.Action == "fail" || e.Action == "skip"
	if !ends {
		return nil
	}
	printed = t.output[id]
	delete(t.output, id)
	if e.Test != "" {
		t.count(e, printed)
	}
	return printed
}

// count records the result of a test that has ended. Subtests count too, but get no timing.
func (t *tally) count(e event, printed []string) {
	id := testID{e.Package, e.Test}
	switch e.Action {
	case "pass":
		t.passed++
	case "fail":
		t.failed = append(t.failed, id)
	case "skip":
		reason := skipReason(printed)
		if !strings.HasPrefix(reason, tier.OtherTierPrefix) {
			t.skips = append(t.skips, fmt.Sprintf("%s: %s", id, reason))
		}
		return
	}
	isSubtest := strings.Contains(e.Test, "/")
	if !isSubtest {
		took := time.Duration(e.Elapsed * float64(time.Second))
		t.timings = append(t.timings, timing{id: id, took: took})
	}
}

// logLine matches the first line of a message that a test has logged, such as "a_test.go:12: needs root".
var logLine = regexp.MustCompile(`^\s*[\w.-]+\.(?:go|js):\d+: (.*)`)

// skipReason returns the last message of a skipped test.
func skipReason(printed []string) string {
	reason := "no reason was given"
	for _, line := range printed {
		if match := logLine.FindStringSubmatch(line); match != nil {
			reason = match[1]
		}
	}
	return reason
}
