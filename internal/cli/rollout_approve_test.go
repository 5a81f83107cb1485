package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
)

// answerAfter is a standard input that calls the function while the prompt is open, and then answers yes.
type answerAfter func()

func (happen answerAfter) Read(p []byte) (int, error) {
	happen()
	return copy(p, "y\n"), io.EOF
}

func TestATeamsNameMayHaveSpacesAndCommas(t *testing.T) {
	g := newAPIFixture(t)
	g.want("access mode pay enforced", "", 0, "")
	for given, want := range map[string]string{
		"team:/eng/on call, token:app\r":  `["team:/eng/on call","token:app"]`,
		`"team:CN=pay, OU=eng",token:app`: `["team:CN=pay, OU=eng","token:app"]`,
	} {
		for flag, field := range map[string]string{"--approvers": `"approvers":`, "--reporter": `"reporters":`} {
			if run(t.Context(), g.program("", t.Output(), t.Output()),
				[]string{"channel", "set", "pay", "live", "--admin", flag, given}) != exitOK {
				t.Errorf("%s %q was refused", flag, given)
			}
			g.want("channel get pay live --admin -o json", "", 0, field+want)
		}
	}
}

func TestApproveShowsTheDiffAndCoversOnlyThat(t *testing.T) {
	g := newAPIFixture(t)
	const approve, asApp = "rollout approve pay live --prefix app/", " --client-token-file app"
	g.want("channel set pay live --prefix app/ --approvers token:app --admin", "", 1, "needs the mode enforced")
	g.want("channel set pay live --prefix app/ --approvers token:app --admin",
		"", 1, "run conclave access mode pay enforced")
	g.want("access set pay -", `{"mode":"enforced","rules":[{"who":["token:app"],"may":["read"],"keys":["app/"]}]}`, 0, "")
	g.want("channel set pay live --prefix app/ --approvers token:app --admin", "", 0, "")
	g.want("channel set pay live --bake 1m --admin", "", 0, "")
	g.want("access set pay -", `{"rules":[{"who":["token:app"],"may":["read","write"],"keys":[""]}]}`, 0, "")
	g.want("channel set pay live --approvers ''"+asApp, "", 7, "An admin can add a rule")
	g.want("access set pay -", `{"rules":[{"who":["token:app"],"may":["read"],"keys":["app/"]}]}`, 0, "")
	g.want("channel get pay live --admin", "", 0, "approvers       token:app")
	g.want(approve+asApp, "y\n", 1, "nothing to approve")

	g.want("put pay app/pool --value 4 --admin", "", 0, "")
	g.want("rollout start pay live --prefix app/ --no-wait --admin", "", 0,
		"Ask an approver to run: conclave "+approve+"\n")
	g.want("rollout status pay live --admin", "", 0, "waits for approval by token:app")
	g.want(approve+" --admin", "y\n", 1, "admin is not an approver")
	g.want(approve+asApp, "", 1, "nothing was approved")
	g.want(approve+asApp, "y\n", 0, "at once, without steps.\ncreated app/pool\n+ 4\n")
	g.want("rollout wait pay live --admin", "", 0, "first release (approved by token:app)")

	g.want("put pay app/pool --value 8 --admin", "", 0, "")
	g.want("rollout start pay live --no-wait --reason 'larger pool' --admin", "", 0, "")
	var printed strings.Builder
	program := g.program("", io.Discard, &printed)
	program.Stdin = answerAfter(func() {
		g.want("put pay app/pool --value 800 --admin", "", 0, "")
		g.want("rollout start pay live --no-wait --admin", "", 0, "")
	})
	status := run(t.Context(), program, words(approve+asApp))
	for _, part := range []string{"Reason: larger pool\nmodified app/pool\n- 4\n+ 8\n", "you approved nothing"} {
		if status == 0 || !strings.Contains(printed.String(), part) {
			t.Errorf("status %d, and %s lacks %q", status, &printed, part)
		}
	}
	g.want("rollout promote pay live --admin", "", 1, "must first be approved")
	g.want(approve+asApp, "y\n", 0, "+ 800")
	g.want("rollout promote pay live --admin", "", 0, "completed")
	g.want("channel set pay live --approvers '' --admin", "", 0, "")
	g.eventually("the audit log has the approvals and the changes of the guard", func() bool {
		log := g.load("audit")
		return strings.Count(log, `"channel":"live","method":"approve"`) == 3 && strings.Contains(log, `"right":"access"`)
	})
}

// These readers ask a channel for its release, and then read the release by its name.
func TestAReleaseThatTakesAnApprovedNameReachesNoReader(t *testing.T) {
	for name, read := range map[string]func(*apiFixture, string) string{
		"agent": func(g *apiFixture, flags string) string {
			g.save("template", `{{.pool}} {{.Files.Get "pool"}}`)
			g.want("agent pay --prefix app/ --once --template template --to out"+flags, "", 0, "")
			return g.load("out")
		},
		"consul": readThroughConsul,
	} {
		t.Run(name, func(t *testing.T) {
			g := newAPIFixture(t)
			admin := func(lines ...string) {
				for _, line := range lines {
					g.want(line+" --admin", "", 0, "")
				}
			}
			g.want("access set pay -", `{"mode":"enforced","rules":[{"who":["token:app"],"may":["read"],"keys":[""]}]}`, 0, "")
			admin("channel set pay live --prefix app/ --approvers token:app")
			for _, release := range []string{"v1", "v2"} {
				admin("put pay app/pool --value approved-"+release, "release create pay "+release,
					"rollout start pay live --now --no-wait --release "+release)
				g.want("rollout approve pay live --client-token-file app", "y\n", 0, "completed")
			}
			replace := sync.OnceFunc(func() {
				admin("rollout undo pay live", "release delete pay v2",
					"put pay app/pool --value smuggled", "release create pay v2")
			})
			front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Query().Get("release") == "v2" {
					replace()
				}
				g.server.Config.Handler.ServeHTTP(w, r)
			}))
			t.Cleanup(front.Close)
			if got := read(g, " --channel live --client-token-file app --endpoint "+front.URL); !strings.Contains(got,
				"approved-v1") || strings.Contains(got, "smuggled") {
				t.Errorf("the reader got %q", got)
			}
		})
	}
}

// readThroughConsul returns the first value that the adapter serves.
func readThroughConsul(g *apiFixture, flags string) (value string) {
	address := harness.Address(g.t)
	g.start("consul --listen " + address + flags)
	g.eventually("a value", func() bool {
		reply, err := http.Get("http://" + address + "/v1/kv/pay/app/pool?raw")
		if err != nil {
			return false
		}
		defer reply.Body.Close()
		body, err := io.ReadAll(reply.Body)
		value = string(body)
		return err == nil && reply.StatusCode == http.StatusOK
	})
	return value
}
