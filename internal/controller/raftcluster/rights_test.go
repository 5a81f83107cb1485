package raftcluster

import (
	"flag"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// rightsUsedOtherwise lists permissions that are needed although the tests may never use them.
var rightsUsedOtherwise = []string{
	"update raftclusters/finalizers.conclave.dev", // an admission plugin asks for it, where that is on
	"patch events.events.k8s.io",                  // of an event that comes again after a while
}

// rightsOf are the rights that a request makes use of, written as VERB
// RESOURCE.GROUP; none for one that asks what the API server serves.
func rightsOf(request *http.Request, status int) []string {
	parts := strings.Split(strings.Trim(request.URL.Path, "/"), "/")
	group := ""
	switch {
	case parts[0] == "api" && len(parts) > 2:
		parts = parts[2:]
	case parts[0] == "apis" && len(parts) > 3:
		group, parts = "."+parts[1], parts[3:]
	default:
		return nil
	}
	if parts[0] == "namespaces" && len(parts) > 2 {
		parts = parts[2:]
	}
	resource := parts[0]
	if len(parts) > 2 {
		resource += "/" + parts[2]
	}
	var verbs []string
	switch named := len(parts) > 1; {
	case request.Method == http.MethodGet && named:
		verbs = []string{"get"}
	case request.Method == http.MethodGet && request.URL.Query().Get("watch") != "":
		verbs = []string{"list", "watch"} // what is there comes first, by the same request or by one before
	case request.Method == http.MethodGet:
		verbs = []string{"list"}
	case request.Method == http.MethodPatch && status == http.StatusCreated:
		verbs = []string{"create", "patch"}
	case request.Method == http.MethodPost:
		verbs = []string{"create"}
	default:
		verbs = []string{strings.ToLower(strings.Replace(request.Method, http.MethodPut, "update", 1))}
	}
	for i := range verbs {
		verbs[i] += " " + resource + group
	}
	return verbs
}

// unusedRights are those that the chart grants and the operator has made no use of.
// They can be told only once all tests have run.
func (e *environment) unusedRights() []string {
	filtered := flag.Lookup("test.run").Value.String()+flag.Lookup("test.skip").Value.String() != ""
	allTiers := tier.Full() || (os.Getenv(tier.Variable) == "" && !testing.Short())
	if e.env == nil || filtered || !allTiers {
		return nil
	}
	rules, _ := shippedRules() // the operator ran with them
	return slices.DeleteFunc(rightsIn(rules), func(right string) bool {
		_, used := e.rights.Load(right)
		return used || slices.Contains(rightsUsedOtherwise, right)
	})
}

func rightsIn(rules []rbacv1.PolicyRule) []string {
	var rights []string
	for _, rule := range rules {
		for _, group := range rule.APIGroups {
			for _, resource := range rule.Resources {
				for _, verb := range rule.Verbs {
					rights = append(rights, verb+" "+strings.TrimSuffix(resource+"."+group, "."))
				}
			}
		}
	}
	return rights
}

func TestPermissionsOfRequests(t *testing.T) {
	for line, want := range map[string]string{
		"GET /api/v1/namespaces/a/secrets/s 200":             "get secrets",
		"GET /api/v1/pods?watch=true 200":                    "list pods, watch pods",
		"GET /apis/events.k8s.io/v1/namespaces/a/events 200": "list events.events.k8s.io",

		"PATCH /apis/apps/v1/namespaces/a/statefulsets/s 201": "create statefulsets.apps, patch statefulsets.apps",

		"PATCH /apis/conclave.dev/v1/namespaces/a/raftclusters/c/status 200":       "patch raftclusters/status.conclave.dev",
		"DELETE /api/v1/namespaces/a/pods/p 200":                                   "delete pods",
		"PUT /apis/coordination.k8s.io/v1/namespaces/a/leases/conclave-operator 1": "update leases.coordination.k8s.io",
		"GET /apis/apps/v1 200": "",
		"GET /api/v1 200":       "",
	} {
		method, rest, _ := strings.Cut(line, " ")
		url, status, _ := strings.Cut(rest, " ")
		request, err := http.NewRequestWithContext(t.Context(), method, "http://api.test"+url, nil)
		if err != nil {
			t.Fatal(err)
		}
		code := http.StatusOK
		if status == "201" {
			code = http.StatusCreated
		}
		if got := strings.Join(rightsOf(request, code), ", "); got != want {
			t.Errorf("%s uses %q, want %q", line, got, want)
		}
	}
}
