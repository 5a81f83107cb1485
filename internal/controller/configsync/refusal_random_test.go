package configsync_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/commits"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// conclave runs the command line as the store's admin, and returns whether it passes, with its output. Any failure but
// a refusal ends the test.
func (s *fixture) conclave(stdin string, args ...string) (passes bool, output string) {
	s.t.Helper()
	token := filepath.Join(s.t.TempDir(), "token")
	must(s.t, os.WriteFile(token, []byte("admin-token-of-this-test"), 0o600))
	args = append(args, "--endpoint=http://"+s.address, "--client-token-file="+token, "--timeout=1m")
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(s.bin, "conclave"), args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState.ExitCode() != 2 && !strings.Contains(string(out), "schema_violation") {
		s.t.Fatalf("conclave %q: %v: %s", args, err, out)
	}
	return err == nil, string(out)
}

// specOfFiles returns the spec of a ConfigSet with some files under app/.
func specOfFiles(files map[string]string) string {
	data, _ := json.Marshal(files) // A map of strings always encodes.
	return "prefix: app/, data: " + string(data)
}

// writeVerdict deploys files with a ConfigSet, and returns the reason of its condition Ready.
func (s *fixture) writeVerdict(files map[string]string) (verdict string) {
	s.t.Helper()
	set := s.set(s.pay, "app", specOfFiles(files))
	eventually(s.t, "decided", func() string {
		conditions := s.field(set, "status.conditions")
		for _, verdict = range []string{v1.ReasonSynced, v1.ReasonHarmfulChange, v1.ReasonSchemaViolation} {
			if strings.Contains(conditions, fmt.Sprintf("observedGeneration:%d reason:%s ", set.GetGeneration(), verdict)) {
				return "decided"
			}
		}
		return conditions
	})
	return verdict
}

// startsPass reports whether the store would start the rollouts of both channels.
func (s *fixture) startsPass() bool {
	for _, channel := range []string{"staging", "prod"} {
		err := s.store.CheckRollout(s.t.Context(), s.pay, channel, store.StartOptions{Now: true})
		if errors.Is(err, store.CodeHarmful) || errors.Is(err, store.CodeSchema) {
			return false
		}
		must(s.t, err)
	}
	return true
}

// TestConfigSetAgreesWithCheckOnRandomChanges extends TestCheckAgreesWithTheNodeOnRandomChanges of package cli.
func TestConfigSetAgreesWithCheckOnRandomChanges(t *testing.T) {
	tier.Long(t)
	verdicts := map[bool]int{}
	for seed := range uint64(tier.Size(4, 25)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := sharedKube(t).newFixture(t, 1)
			s.operate(quick, false)
			run := func(stdin string, args ...string) {
				t.Helper()
				if passes, output := s.conclave(stdin, args...); !passes {
					t.Fatalf("conclave %q was refused: %s", args, output)
				}
			}
			files := map[string]string{
				"base/app.yaml":    "name: shop\ndb:\n  host: localhost\n  pool: 8\ncache:\n  size: 1\n",
				"staging/app.yaml": "db:\n  host: db.staging\n", "prod/app.yaml": "db:\n  host: db.prod\n",
			}
			s.equal("the first verdict", s.writeVerdict(files), v1.ReasonSynced)
			run(`{"properties":{"db":{"additionalProperties":false,"properties":{"host":{},"pool":{"minimum":1}}}}}`,
				"schema", "set", s.pay, "app/base/app.yaml", "-")
			for _, name := range []string{"staging", "prod"} {
				run("", "channel", "set", s.pay, name, "--layer=app/base/", "--layer=app/"+name+"/")
			}
			r := rand.New(rand.NewPCG(seed, 0))
			for step := range 12 {
				run("", "rollout", "start", s.pay, "staging", "--now")
				run("", "rollout", "start", s.pay, "prod", "--now")
				next := commits.RandomChange(r, files, step)
				predicted, prediction := s.conclave(s.manifest("ConfigSet", "app", specOfFiles(next)), "check", s.pay, "-")
				verdict := s.writeVerdict(next)
				passes := verdict == v1.ReasonSynced && s.startsPass()
				if passes != predicted {
					t.Fatalf("from %q\nto %q\nthe ConfigSet says %s, and the deploy passes: %t; check: %s",
						files, next, verdict, passes, prediction)
				}
				verdicts[passes]++
				if passes {
					files = next
				} else if got := s.writeVerdict(files); got != v1.ReasonSynced {
					t.Fatalf("the revert from %q to %q got %s, want Synced", next, files, got)
				}
			}
		})
	}
	if verdicts[true] == 0 || verdicts[false] == 0 {
		t.Errorf("%d changes were refused and %d accepted, want some of each", verdicts[false], verdicts[true])
	}
}
