package gate

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
)

// adviseRule returns the text that explains to a caller without credentials which rule would allow its read. It returns
// "" unless one rule can allow all of unmet, and opens neither a sensitive key nor more than the request asks for.
func adviseRule(policy *access.Policy, unmet []access.Need) string {
	if len(unmet) == 0 || len(unmet) > access.MaxNames {
		return ""
	}
	namespace := unmet[0].Namespace
	rule := access.Rule{Who: []string{access.Anonymous}, May: []access.Right{access.Read}}
	for _, need := range unmet {
		readsNamespace := need.Right == access.Read && namespace != "" && need.Namespace == namespace
		if !readsNamespace || len(policy.Sensitive(need)) > 0 {
			return ""
		}
		if need.Prefix && need.Name != "" && !strings.HasSuffix(need.Name, "/") {
			return "A rule can only name a prefix that ends in a slash, so ask for such a prefix."
		}
		if !slices.Contains(rule.Keys, need.Name) {
			rule.Keys = append(rule.Keys, need.Name)
		}
	}
	// A key may have characters that a rule refuses, such as an asterisk.
	d := access.Document{Rules: []access.Rule{rule}}
	if d.Check(namespace) != nil || d.CheckWildcards(nil) != nil {
		return ""
	}
	var keys []string
	for _, key := range rule.Keys {
		keys = append(keys, quoteYAML(key))
	}
	text := fmt.Sprintf("{who: [anonymous], may: [read], keys: [%s]}", strings.Join(keys, ", "))
	return fmt.Sprintf("To let anybody read this, run kubectl edit raftcluster, add this rule to the spec, "+
		"and keep its other rules: store: {namespaces: [{name: %s, rules: [%s]}]} "+
		"The spec's rules replace stored ones, so also copy any from conclave access get %[3]s. "+
		"Without Kubernetes, add the rule with conclave access edit %[3]s.", quoteYAML(namespace), text, namespace)
}

// quoteYAML returns text as a YAML string, so that 123 or no stays text. It prefers single quotes, because people
// copy the result out of a JSON body, which escapes double quotes. Only those can hold invisible characters.
func quoteYAML(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.QuoteToASCII(text)
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'"
}
