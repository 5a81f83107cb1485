package access

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file is the command access suggest. In mode report, a node serves the requests that no rule allows, and
// logs them. The command reads these denials, and proposes the rules that would allow them in mode enforced.

// skippedShownMax bounds the warnings about requests that get no rule.
const skippedShownMax = 50

type suggestOptions struct {
	namespace      string
	files          []string
	widen, offline bool
}

func suggestCommand(env *command.Env) *cobra.Command {
	var opts suggestOptions
	cmd := &cobra.Command{
		Use:   "suggest NAMESPACE [FILE...]",
		Short: "Propose rules from the audit log of mode report",
		Long: `Read the logs of all members from files or standard input. Print the namespace's rules,
plus rules for exactly the keys and prefixes that mode report has logged. Nothing is stored.
Review the result: the log shows what callers did, not what they should do. It is
incomplete if conclave_audit_dropped_total has risen.

These get a warning and no rule: anonymous callers, invalid credentials, requests that
were refused, and rights on the whole store.`,
		Example: `  kubectl logs -l conclave.dev/cluster=cfg --tail=-1 | conclave access suggest pay > pay.json
  conclave access set pay pay.json`,
		Args: func(cmd *cobra.Command, args []string) error { return accessArgs(cmd, args[:min(1, len(args))]) },
		RunE: func(cmd *cobra.Command, args []string) error {
			opts.namespace, opts.files = args[0], args[1:]
			return runSuggest(cmd.Context(), env, &opts)
		},
	}
	cmd.Flags().BoolVar(&opts.widen, "widen", false, `grant the enclosing prefix, such as "db/" for "db/url", and report each one`)
	cmd.Flags().BoolVar(&opts.offline, "offline", false, "contact no cluster, and print only the new rules")
	return cmd
}

func runSuggest(ctx context.Context, env *command.Env, opts *suggestOptions) error {
	log, err := readAudit(env, opts.namespace, opts.files)
	if err != nil {
		return err
	}
	policy := new(access.Policy).With(opts.namespace, &access.Document{})
	if opts.offline {
		env.Warnf("--offline omits the existing rules, and access set would replace them")
	} else if policy, err = readPolicy(ctx, env, opts.namespace); err != nil {
		return err
	}
	d, err := suggest(env, log, policy, opts.widen)
	if err != nil {
		return err
	}
	return showAccess(env, d)
}

func readAudit(env *command.Env, namespace string, files []string) (*auditLog, error) {
	log := &auditLog{namespace: namespace, denials: map[denial]bool{}, otherNamespaces: map[string]bool{}}
	if len(files) == 0 && !command.IsTerminal(env.Stdin) {
		files = []string{"-"}
	}
	for _, name := range files {
		if err := log.readFile(name, env.Stdin); err != nil {
			return nil, err
		}
	}
	if log.lines == 0 {
		return nil, errors.New("the input has no audit lines; set mode report, then pass the members' standard output (kubectl logs --tail=-1)")
	}
	if log.malformed > 0 {
		env.Warnf("rules may be missing, because audit lines were damaged: %d", log.malformed)
	}
	if others := slices.Sorted(maps.Keys(log.otherNamespaces)); len(others) > 0 {
		env.Warnf("the log also has refusals in other namespaces: %.63q", others[:min(len(others), skippedShownMax)])
	}
	return log, nil
}

// readPolicy reads a namespace's access rules. If the caller may, it also reads the rules for the whole store,
// which are kept under the namespace "".
func readPolicy(ctx context.Context, env *command.Env, namespace string) (*access.Policy, error) {
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer cancel()
	state, err := c.Access(ctx, namespace, client.ReadOptions{})
	if err != nil {
		return nil, err
	}
	policy := new(access.Policy).With(namespace, &state.Document)
	// access.Access is the permission to manage rules. Without a namespace, it refers to the store's document.
	if !env.MayProbe(ctx, c, access.Need{Right: access.Access}) {
		return policy, nil
	}
	store, err := c.Access(ctx, "", client.ReadOptions{})
	if err != nil {
		return nil, err
	}
	return policy.With("", &store.Document), nil
}

// grant gives one caller one permission on one key or prefix.
type grant struct {
	who   string
	right access.Right
	key   string
}

// suggest returns the namespace's access document, with added rules that allow the logged denials.
func suggest(env *command.Env, log *auditLog, policy *access.Policy, widen bool) (*access.Document, error) {
	grants, skipped, widened := chooseGrants(log, policy, widen)
	for i, reason := range slices.Sorted(maps.Keys(skipped)) {
		if i == skippedShownMax {
			env.Warnf("no rule for %d more requests", len(skipped)-i)
			break
		}
		env.Warnf("no rule for %s", reason)
	}
	d := *policy.Document(log.namespace)
	added := rulesFor(grants)
	d.Mode = "" // so that storing the file later can't lower the mode
	d.Rules = slices.Concat(d.Rules, added)
	if err := d.Check(log.namespace); err != nil {
		return nil, fmt.Errorf("the rules don't fit: %w\nUse --widen, or first add rules for wider prefixes with access edit", err)
	}
	for _, text := range slices.Sorted(maps.Keys(widened)) {
		env.Warnf("widened: %s", text)
	}
	fmt.Fprintf(env.Stderr, "Rules: %d existing, %d new. Review them, then run: %s access set %s FILE\n",
		len(d.Rules)-len(added), len(added), env.ProgramName(), log.namespace)
	return &d, nil
}

// chooseGrants returns the set of grants that would allow the logged denials, and two sets of messages. skipped
// explains the denials that get no grant, and widened describes the grants that cover more than was requested.
func chooseGrants(
	log *auditLog, policy *access.Policy, widen bool,
) (grants map[grant]bool, skipped, widened map[string]bool) {
	grants = map[grant]bool{}
	skipped = map[string]bool{}
	widened = map[string]bool{}
	for denied := range log.denials {
		// Skip a request with a valid credential if the current rules already allow it.
		if denied.credentialProblem == "" && policy.Decide(denied.who, denied.need).Allowed {
			continue
		}
		key := ruleKey(denied.need, widen)
		if reason := whyNoRule(denied, key, widen); reason != "" {
			skipped[reason] = true
			continue
		}
		grants[grant{who: denied.who, right: denied.need.Right, key: key}] = true
		if key != denied.need.Name {
			widened[denied.who+" gets "+describeGrant([]access.Right{denied.need.Right}, []string{key})] = true
		}
	}
	return grants, skipped, widened
}

// ruleKey returns the narrowest key or prefix with which a rule covers a request. With widen, it returns the
// enclosing folder, if the key has one.
func ruleKey(need access.Need, widen bool) string {
	folder := need.Name[:strings.LastIndexByte(need.Name, '/')+1]
	// A prefix in a rule must end in a slash, so a listing of "db/u" needs "db/". A rule can't name a key that
	// ends in "*", so that key needs its folder too.
	if need.Prefix || strings.HasSuffix(need.Name, "*") {
		return folder
	}
	if widen && folder != "" {
		return folder
	}
	return need.Name
}

// whyNoRule says why a denial gets no suggested rule for key, or returns "" if it gets a rule.
func whyNoRule(denied denial, key string, widen bool) string {
	request := fmt.Sprintf("%.300q, %s", denied.who, denied.need)
	rule := access.Rule{Who: []string{denied.who}, May: []access.Right{denied.need.Right}, Keys: []string{key}}
	// The first matching reason wins. A bad or missing credential comes first, because the caller must fix that
	// whatever the request was.
	switch {
	case denied.credentialProblem != "" && denied.credentialProblem != "missing":
		return fmt.Sprintf("callers with invalid credentials (cause %.40q); fix them before you enforce",
			denied.credentialProblem)
	case denied.who == access.Anonymous:
		return "anonymous callers; give them tokens before you enforce"
	case (&access.Document{Rules: []access.Rule{rule}}).Check("") != nil:
		return "lines with an invalid identity, right or key"
	// Suggest rules only for requests that work today. These were refused, or tried to manage the rules.
	case denied.wasRefused, denied.need.Right == access.Access:
		return "the refused request of " + request
	case denied.need.Namespace == "":
		return "the request of " + request + ": it needs a rule in the store's document"
	// The Settings permission covers a whole namespace, so its requests rightly name no key.
	case denied.need.Name == "" && !denied.need.Prefix && denied.need.Right != access.Settings:
		return "the request of " + request + ": the line names no key or prefix"
	case key != denied.need.Name && !widen:
		return "the request of " + request + ": no rule matches exactly; --widen grants " + describeGrant(rule.May, rule.Keys)
	}
	return ""
}

// rulesFor returns rules that give exactly these grants. Keys share a rule if one caller has the same
// permissions on them.
func rulesFor(grants map[grant]bool) (rules []access.Rule) {
	// First collect the permissions of each caller and key.
	type callerKey struct{ who, key string }
	rights := map[callerKey][]access.Right{}
	for _, right := range access.Rights() {
		for g := range grants {
			if g.right == right && !hasWiderGrant(grants, g) {
				pair := callerKey{who: g.who, key: g.key}
				rights[pair] = append(rights[pair], right)
			}
		}
	}
	// Then join a caller's keys whose permissions are equal.
	merged := map[string]access.Rule{}
	for pair, may := range rights {
		id := fmt.Sprint(pair.who, may)
		merged[id] = access.Rule{Who: []string{pair.who}, May: may, Keys: append(merged[id].Keys, pair.key)}
	}
	// Finally sort the rules, and split those with too many keys.
	for _, id := range slices.Sorted(maps.Keys(merged)) {
		rule := merged[id]
		slices.Sort(rule.Keys)
		for keys := range slices.Chunk(rule.Keys, access.MaxNames) {
			rules = append(rules, access.Rule{Who: rule.Who, May: rule.May, Keys: keys})
		}
	}
	return rules
}

// hasWiderGrant reports whether g's caller has the same permission on an enclosing folder or the entire
// namespace.
func hasWiderGrant(grants map[grant]bool, g grant) bool {
	for end := range len(g.key) {
		endsAtFolder := end == 0 || g.key[end-1] == '/'
		wider := grant{who: g.who, right: g.right, key: g.key[:end]}
		if endsAtFolder && grants[wider] {
			return true
		}
	}
	return false
}
