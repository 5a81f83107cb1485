package arch

import (
	"strings"
	"sync"
	"testing"
)

// thisModule parses the module once for all tests.
var thisModule = sync.OnceValues(func() (*Tree, error) { return Load("../..") })

func load(t *testing.T) *Tree {
	t.Helper()
	tree, err := thisModule()
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

// report fails the test once for each violation.
func report(t *testing.T, found []Violation) {
	t.Helper()
	for _, v := range found {
		t.Error(v)
	}
}

func TestImportRules(t *testing.T) { report(t, CheckImports(load(t), ModuleRules)) }

func TestSizeLimits(t *testing.T) { report(t, CheckSizes(load(t))) }

func TestPackageLayout(t *testing.T) { report(t, CheckLayout(load(t))) }

func TestTransitiveImports(t *testing.T) {
	found, err := CheckReach(load(t), TransitiveRules)
	if err != nil {
		t.Fatal(err)
	}
	report(t, found)
}

func TestEveryBanHasAReason(t *testing.T) {
	for dir, rule := range ModuleRules {
		if sum, _ := ModuleRules.ruleFor(strings.TrimSuffix(dir, "/...")); len(sum.allowed()) == 0 {
			t.Errorf("%s: its rows allow nothing", dir)
		}
		for _, ban := range rule.Never {
			if ban.Reason == "" || len(ban.Imports) == 0 {
				t.Errorf("%s: a ban without imports or without a reason: %+v", dir, ban)
			}
		}
	}
}
