package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestRollbackHintWorksWhenPasted(t *testing.T) {
	for want, steps := range map[string][]string{
		"rollout undo":     {"rollout start pay live --now"},
		"rollout withdraw": {"rollout start pay live --no-wait"},
		"--now --release": {"rollout start pay live --now", "put pay app/w --value x",
			"rollout start pay live --no-wait", "rollout withdraw pay live", "delete pay app/w"},
		"skip the steps": {"rollout start pay live --now", "put pay app/untried --value x"},
	} {
		for _, back := range []string{"revert pay 6 --yes", "rollback pay --prefix app/v --to 2 --yes"} {
			t.Run(want+" after "+back, func(t *testing.T) {
				g := newServing(t)
				g.want("put pay app/v --value bad", "", 0, "6")
				for _, line := range steps {
					g.want(line, "", 0, "")
				}
				delete(g.env, "CONCLAVE_ENDPOINT")
				at := " --endpoint " + g.server.URL
				_, pasted, _ := strings.Cut(g.want(back+at, "", 0, want).err, ": conclave ")
				if pasted = strings.TrimSpace(pasted); want == "skip the steps" {
					pasted += " --now"
				}
				g.want(pasted, "", 0, "")
				g.want("render pay --prefix app/ --channel live"+at, "", 0, "good")
			})
		}
	}
}

func TestRollbackHintForConfigSetNamesGit(t *testing.T) {
	node := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Conclave-Revision", "48")
		switch {
		case strings.HasPrefix(r.URL.Path, "/v1/diff/"):
			fmt.Fprint(w, `{"from":6,"to":48,"changes":[{"key":"app/v","after":{"key":"app/v","text":"bad","by":"configset:shop/app"}}]}`)
		case r.Method == http.MethodPut:
			w.Header().Set("Conclave-Pending", "pay/live/app%2F")
			w.Header().Set("Conclave-Warning", `key "app/v" is managed by a ConfigSet; change the ConfigSet instead`)
			w.Header().Set("Conclave-Warning-Code", "managed")
		default:
			fmt.Fprint(w, `{"name":"live","stable":"live-r6","policy":{"prefix":"app/"}}`)
		}
	}
	for _, line := range []string{"rollout undo pay live", "rollout withdraw pay live", "put pay app/v --value x"} {
		if got := conclave(t, node, "", words(line)...); got.status != 0 ||
			!strings.Contains(got.err, "in git") || strings.Contains(got.err, "run: ") {
			t.Errorf("%s: got %+v, want success and advice that names git, not a command", line, got)
		}
	}
}
