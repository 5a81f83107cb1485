package plan

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// This file reports the syncs of declared.go in conditions, in status.access and in events.

// explainSync says why spec.access.rules or spec.store.namespaces isn't in force, with a reason of
// StoreConfigured. It returns the zero value if both are.
func explainSync(o *Observed, plan Plan) explanation {
	result := currentSync(o, plan)
	leader := plan.view.leader
	switch {
	case result != nil:
		return explainProblems(result.Problems)
	case leader == nil:
		return explainf(v1.ReasonSettingsUnknown, "the declared rules and namespaces wait for a leader")
	case o.Sync.Failed():
		return explainf(v1.ReasonSettingsPending, "the operator retries the declared rules and namespaces at the leader's client port: %s",
			o.Sync.failure)
	}
	return explainf(v1.ReasonSettingsPending, "applying the declared rules and namespaces")
}

// explainProblems describes the first rejection, or else the first problem, and names the other fields.
func explainProblems(problems []SyncProblem) explanation {
	if len(problems) == 0 {
		return explanation{}
	}
	first := problems[0]
	why := explainf(v1.ReasonSettingsPending, "%s %s", first.Field, first.Cause)
	refused := slices.IndexFunc(problems, func(p SyncProblem) bool { return p.Refused })
	if refused >= 0 {
		first = problems[refused]
		why = explainf(v1.ReasonSettingsRefused, "%s is refused, so the store keeps what it had: %s",
			first.Field, first.Cause)
	}
	var others []string
	for _, problem := range problems {
		if problem.Field != first.Field {
			others = append(others, problem.Field.String())
		}
	}
	if len(others) > 0 {
		why.Message += ". Also not in force: " + nameSome(others)
	}
	return why
}

// explainModeDelay says why a stricter mode would now lock out a declared reader, with a reason of
// AccessGuarded. It returns the zero value if the mode may rise.
func explainModeDelay(o *Observed, plan Plan) explanation {
	if !declaresRules(o) {
		return explanation{}
	}
	result := currentSync(o, plan)
	if result == nil || o.Sync.Failed() {
		return explainf(v1.ReasonAccessPending, "spec.access.mode waits until the declared rules are written; see StoreConfigured")
	}
	for _, problem := range result.Problems {
		if problem.Field.Name == FieldRules && problem.Refused {
			return explainf(v1.ReasonAccessRefused, "spec.access.mode waits, because %s is refused: %s",
				problem.Field, problem.Cause)
		}
		if problem.Field.Name == FieldRules {
			return explainf(v1.ReasonAccessPending, "spec.access.mode waits until %s is written", problem.Field)
		}
	}
	if canDeliverSigningKeys(o) && !membersHaveSigningKeys(o, plan) {
		return explainf(v1.ReasonAccessPending, "spec.access.mode waits until every member has the signing keys; see IdentityReady")
	}
	return explanation{}
}

// accessStatus returns status.access. Once the spec declares nothing, the field stays until a sync finds nothing left,
// so that a restarted operator continues to sync.
func accessStatus(o *Observed, plan Plan) *v1.AccessStatus {
	result := currentSync(o, plan)
	nothingLeft := result != nil && len(result.Problems) == 0 && !result.hasUnmanaged()
	if !needsSync(o, plan) || (!hasDeclarations(o) && nothingLeft) {
		return nil
	}
	status := recordedAccess(o)
	status.ManagesStoreRules = accessSpec(o).Rules != nil
	status.ManagedNamespaces = managedNamespaces(o, result)
	if result != nil {
		status.UnmanagedNamespaces = result.UnmanagedNamespaces
		status.MissingSubjects = result.MissingSubjects
	}
	if status.FirstAppliedTime == nil && triedEveryEntry(o, plan) {
		status.FirstAppliedTime = new(metav1.NewTime(o.Now).Rfc3339Copy())
	}
	status.AwaitsRules = awaitsRules(o, plan)
	return status.DeepCopy()
}

// managedNamespaces returns status.access.managedNamespaces. A namespace enters it only after its rules were written.
// Otherwise the revert of a mistyped entry would remove the rules that it never replaced. result may be nil.
func managedNamespaces(o *Observed, result *SyncResult) (names []string) {
	isSynced := func(name string) bool {
		return result != nil && !o.Sync.version.ReadOnly && !result.HasProblem(Field{Namespace: name, Name: FieldRules})
	}
	recorded := recordedAccess(o).ManagedNamespaces
	for _, entry := range declaredNamespaces(o) {
		if entry.Rules != nil && (isSynced(entry.Name) || slices.Contains(recorded, entry.Name)) {
			names = append(names, entry.Name)
		}
	}
	names = append(names, slices.DeleteFunc(droppedNamespaces(o), isSynced)...)
	slices.Sort(names)
	return slices.Compact(names)
}

// describeUndeclaredMode returns a suffix for a condition's message if the mode report is in force without the spec.
func describeUndeclaredMode(o *Observed, plan Plan) string {
	// Any member will do, so that the message stays while the leader is briefly unreachable.
	reports := func(member *admin.Status) bool {
		return member.Access != nil && modeInForce(member.Access) == modeReport
	}
	if wantedMode(o) != "" || !slices.ContainsFunc(runningMembers(o, plan), reports) {
		return ""
	}
	return "; the spec doesn't declare the minimum access mode report, which stays in force. A cluster that is rebuilt " +
		"without its data would be Enforced. To keep the mode, set spec.access.mode: Report"
}

// prefixBytesShown limits a sensitive prefix in a message, so that the remedy still fits.
const prefixBytesShown = 64

// describeUndeclared returns a suffix for a condition's message that names what the spec can't bring about.
func describeUndeclared(o *Observed, plan Plan) (suffix string) {
	result := currentSync(o, plan)
	if result == nil {
		return ""
	}
	if result.UnmanagedStoreRules {
		suffix += "; the spec doesn't declare the store-wide rules, which stay in force until you set spec.access.rules: []"
	}
	if len(result.UnmanagedNamespaces) > 0 {
		suffix += "; the spec doesn't declare the rules of " + nameSome(result.UnmanagedNamespaces) +
			", which stay in force until you set rules: [] for each in spec.store.namespaces"
	}
	var prefixes []string
	for _, sensitive := range result.UnmanagedPrefixes {
		prefixes = append(prefixes, fmt.Sprintf("%q in %s", shorten(sensitive.Prefix, prefixBytesShown), sensitive.Namespace))
	}
	if len(prefixes) > 0 {
		suffix += "; the spec doesn't declare the sensitive prefixes " + nameSome(prefixes) +
			fmt.Sprintf(", which stay in force until you run `kubectl conclave -n %s --cluster %s access sensitive remove NAMESPACE PREFIX`",
				o.Cluster.Namespace, o.Cluster.Name)
	}
	if len(result.MissingSubjects) > 0 {
		suffix += "; " + missingSubjectsMessage(result.MissingSubjects)
	}
	return suffix
}

func missingSubjectsMessage(subjects []string) string {
	return "declared rules need " + nameSome(subjects) +
		", which the store lacks. Create a token with conclave access token create, and a group with conclave access edit"
}

func storeEvent(severity, reason, format string, names []string) Event {
	message := shorten(fmt.Sprintf(format, nameSome(names)), messageBytesMax)
	return Event{Type: severity, Reason: reason, Action: actionChangeStore, Message: message}
}

// SyncEvents returns the events for the fields that a sync has changed. o.Sync is the state before that sync.
func SyncEvents(o *Observed, plan Plan, result SyncResult) []Event {
	var applied, reverted, ended []string
	for _, field := range result.Ended {
		ended = append(ended, field.String())
	}
	for _, field := range result.Changed {
		if wasInForce(o, plan, field) {
			reverted = append(reverted, field.String())
		} else {
			applied = append(applied, field.String())
		}
	}
	var events []Event
	if len(applied) > 0 {
		events = append(events, storeEvent(corev1.EventTypeNormal, "Applied", "applied %s", applied))
	}
	if len(reverted) > 0 {
		events = append(events, storeEvent(corev1.EventTypeWarning, "DriftCorrected",
			"reverted a manual change of %s; edit the RaftCluster instead", reverted))
	}
	if len(ended) > 0 {
		slices.Sort(ended)
		events = append(events, storeEvent(corev1.EventTypeNormal, "RulesRemoved",
			"removed the rules of %s, which the spec no longer has", ended))
	}
	return events
}

// wasInForce reports whether the store has had a field's current value before.
func wasInForce(o *Observed, plan Plan, field Field) bool {
	result := currentSync(o, plan)
	if result != nil {
		return !result.HasProblem(field)
	}
	configured := meta.FindStatusCondition(o.Cluster.Status.Conditions, v1.ConditionStoreConfigured)
	return configured != nil && configured.Status == metav1.ConditionTrue &&
		configured.ObservedGeneration == o.Cluster.Generation
}

// AccessEvents returns the events for a change from the observed status.access to after, which may be nil.
func AccessEvents(o *Observed, after *v1.AccessStatus) []Event {
	if after == nil {
		return nil
	}
	before := recordedAccess(o)
	var events []Event
	justRestored := o.FromBackup() && holdUnfinished(o) && before.FirstAppliedTime == nil && after.FirstAppliedTime != nil
	if justRestored && len(after.UnmanagedNamespaces) > 0 {
		events = append(events, storeEvent(corev1.EventTypeWarning, "RulesRestored",
			"the backup has brought back the rules of %s, which the spec doesn't declare; to remove them, add an entry with rules: [] to spec.store.namespaces",
			after.UnmanagedNamespaces))
	}
	if len(after.MissingSubjects) > 0 && !slices.Equal(before.MissingSubjects, after.MissingSubjects) {
		events = append(events, Event{
			Type: corev1.EventTypeWarning, Reason: "SubjectsMissing", Action: actionObserve,
			Message: shorten(missingSubjectsMessage(after.MissingSubjects), messageBytesMax),
		})
	}
	return events
}
