package plan

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/feature"
)

// This file applies spec.store: the quota, the history limits and the feature level, which enables newer
// features and never falls. These settings are replicated state, so the operator changes them through the
// leader.
//
// spec.store.featureLevel is a minimum, because a new cluster may start higher. Regardless of the spec, the
// operator raises a store to feature.MinLevel, which its ConfigSets, ConfigChannels and ConfigExports need.

// storeRetryAfter is the delay after a failed change of the store's settings.
const storeRetryAfter = 10 * time.Second

// StoreFailure records the last failed change of the store's settings. Refusal is the leader's error response,
// and is empty if the outcome is unknown.
type StoreFailure struct {
	Change  admin.StoreChange
	Refusal string
	At      time.Time
}

// reportedStore returns the store as the member with the newest state reports it,
// or nil if no member does.
func reportedStore(o *Observed, plan Plan) *admin.Store {
	if leader := plan.view.leader; leader != nil && leader.Store != nil {
		return leader.Store
	}
	var newest *admin.Status
	for _, status := range runningMembers(o, plan) {
		// A member that isn't ready may still be replaying older settings.
		if status.Store == nil || !status.Ready {
			continue
		}
		if newest == nil || status.AppliedIndex > newest.AppliedIndex {
			newest = status
		}
	}
	if newest == nil {
		return nil
	}
	return newest.Store
}

// runningMembers returns the reports of this cluster's running members, by name.
func runningMembers(o *Observed, plan Plan) []*admin.Status {
	var members []*admin.Status
	for _, name := range sortedNames(o.Reports) {
		if status := o.Reports[name].Status; status != nil && status.ClusterID == plan.identity.clusterID &&
			status.State == admin.StateRunning {
			members = append(members, status)
		}
	}
	return members
}

// nextStoreChange returns the next change towards the spec, or the zero value. The feature level goes last and
// alone, so that its rejection delays no other setting.
func nextStoreChange(spec v1.StoreSpec, store *admin.Store) admin.StoreChange {
	change := admin.StoreChange{
		QuotaBytes:       unlessEqual(bytesOf(spec.Quota), store.QuotaBytes),
		HistoryBytes:     unlessEqual(bytesOf(spec.History.Size), store.HistoryBytes),
		HistoryAgeMillis: unlessEqual(uint64(ptr.Deref(spec.History.AgeSeconds, 0))*1000, store.HistoryAgeMillis),
		HistoryRevisions: unlessEqual(uint64(ptr.Deref(spec.History.Revisions, 0)), store.HistoryRevisions),
	}
	// A store below MinLevel would refuse history.versions, and the other settings with it.
	if store.FeatureLevel >= feature.MinLevel {
		// This must not follow a shorter age, which turns the store's default to 0 and so drops the archive.
		change.HistoryVersions = versionsChange(spec.History.Versions, store)
	}
	if change != (admin.StoreChange{}) {
		return change
	}
	if store.FeatureLevel < feature.MinLevel {
		return admin.StoreChange{FeatureLevel: feature.MinLevel}
	}
	if level := uint64(ptr.Deref(spec.FeatureLevel, 0)); level > store.FeatureLevel {
		return admin.StoreChange{FeatureLevel: level}
	}
	return admin.StoreChange{}
}

// membersWithoutMinLevel names the leader's members that don't report support for feature.MinLevel.
func membersWithoutMinLevel(o *Observed, plan Plan) (names []string) {
	for _, member := range plan.view.leader.Members {
		status := o.ownStatus(member.Name, plan.identity.clusterID)
		if status == nil || status.Store == nil || status.Store.MaxFeatureLevel < feature.MinLevel {
			names = append(names, member.Name)
		}
	}
	return names
}

// versionsChange returns the StoreChange.HistoryVersions that leads to wanted, which may be nil. A default that
// equals wanted is set too, because the default changes with other settings.
func versionsChange(wanted *int64, store *admin.Store) int64 {
	switch {
	case wanted == nil:
		return 0
	case store.HistoryVersionsSet && store.HistoryVersions == *wanted:
		return 0
	case *wanted > 0:
		return *wanted
	default:
		return admin.NoHistoryVersions
	}
}

func bytesOf(size *resource.Quantity) int64 {
	if size == nil {
		return 0
	}
	return size.Value()
}

// unlessEqual returns wanted, or 0 (no change) if it equals current.
func unlessEqual[N int64 | uint64](wanted, current N) N {
	if wanted == current {
		return 0
	}
	return wanted
}

// planStore returns the step that spec.store needs now, if any, and the reason and message of
// StoreConfigured. That condition also covers the declared rules and namespaces.
func planStore(o *Observed, plan Plan) (Step, explanation) {
	step, why := planSettings(o, plan)
	if !needsSync(o, plan) {
		return step, why
	}
	unsynced := explainSync(o, plan)
	switch {
	case why.Reason == v1.ReasonSettingsApplied && unsynced.Reason != "":
		why = unsynced
	case why.Reason == v1.ReasonSettingsApplied && hasDeclarations(o):
		why.Message += "; the declared rules and namespaces are in force"
	case unsynced.Reason == v1.ReasonSettingsRefused:
		why.Message += "; " + unsynced.Message
	}
	why.Message += describeUndeclared(o, plan)
	return step, why
}

// planSettings is planStore for the settings of the whole store.
func planSettings(o *Observed, plan Plan) (Step, explanation) {
	spec := o.Cluster.Spec.Store
	store := reportedStore(o, plan)
	leader := plan.view.leader
	var change admin.StoreChange
	if store != nil {
		change = nextStoreChange(spec, store)
	}
	unchanged := change == (admin.StoreChange{})
	switch {
	case unchanged && spec == (v1.StoreSpec{}):
		return nil, explainf(v1.ReasonSettingsApplied, "spec.store sets nothing")
	case unchanged && store != nil:
		why := explainf(v1.ReasonSettingsApplied, "the store has the settings of spec.store")
		if level := spec.FeatureLevel; level != nil && uint64(*level) < store.FeatureLevel {
			why.Message += fmt.Sprintf("; its feature level stays at %d, because a level never falls", store.FeatureLevel)
		}
		return nil, why
	case leader == nil || store == nil:
		return nil, explainf(v1.ReasonSettingsUnknown, "spec.store waits for a leader")
	}
	if store.FeatureLevel < feature.MinLevel {
		// This raise doesn't wait for the image, because the cluster may be pinned, or wait for hours for its upgrade.
		// It also precedes the other settings, so that their rejection can't stop the deliveries.
		lacking := membersWithoutMinLevel(o, plan)
		if len(lacking) == 0 {
			change = admin.StoreChange{FeatureLevel: feature.MinLevel}
		} else if change.FeatureLevel != 0 {
			return nil, explainf(v1.ReasonSettingsPending, "ConfigSets, ConfigChannels and ConfigExports wait for feature level %d, which needs every member to report that it supports the level. Repair or upgrade %s",
				feature.MinLevel, nameSome(lacking))
		}
	}
	what := describeStoreChange(change)
	runsWantedImage := plan.update.done && plan.image.delay.Reason == ""
	if change.FeatureLevel > feature.MinLevel && (!runsWantedImage || !plan.membership.stable) {
		// A feature level can't be lowered again, and the pods that are still to come may run an image that
		// lacks it.
		return nil, explainf(v1.ReasonSettingsPending, "setting %s waits until MembersUpdated and MembershipStable are True",
			what)
	}
	why := explainf(v1.ReasonSettingsPending, "setting %s", what)
	// If this same change has failed before, report its rejection, and delay the retry.
	if failure := o.StoreFailure; failure.Change == change {
		if failure.Refusal != "" {
			why = explainf(v1.ReasonSettingsRefused, "the leader refuses to set %s: %s", what, failure.Refusal)
		}
		if o.Now.Sub(failure.At) < storeRetryAfter {
			return nil, why
		}
	}
	return ChangeStore{Leader: leader.Name, StoreChange: change}, why
}

// configureStore adds spec.store to a plan that has no other step. It doesn't wait
// for a healthy cluster: a smaller history may be what the members need to recover.
func (p Plan) configureStore(o *Observed) Plan {
	if p.Step != nil {
		return p
	}
	step, why := planStore(o, p)
	if p.Settled && why.Reason != v1.ReasonSettingsApplied {
		p.Settled = false
		p = p.wait(explanation{Reason: v1.ReasonConfiguringStore, Message: why.Message}, RequeueDegraded)
	}
	if step != nil {
		p.Step = step
		p.RequeueAfter = RequeueAfterStep
	}
	return p
}

// storeConfigured derives [v1.ConditionStoreConfigured].
func storeConfigured(o *Observed, plan Plan) metav1.Condition {
	_, why := planStore(o, plan)
	if why.Reason == v1.ReasonSettingsUnknown {
		return withStatus(v1.ConditionStoreConfigured, why, metav1.ConditionUnknown)
	}
	configured := trueIfReason(v1.ConditionStoreConfigured, why, v1.ReasonSettingsApplied)
	if o.isPaused() {
		return whilePaused(configured, why.Reason)
	}
	return configured
}

// describeStoreChange describes a change with the field names of spec.store.
func describeStoreChange(change admin.StoreChange) string {
	if change.AccessMode != "" {
		return "the minimum access mode to " + change.AccessMode
	}
	var parts []string
	add := func(field string, value any) {
		if text := fmt.Sprint(value); text != "0" {
			parts = append(parts, field+" to "+text)
		}
	}
	add("quota", resource.NewQuantity(change.QuotaBytes, resource.BinarySI))
	add("history.size", resource.NewQuantity(change.HistoryBytes, resource.BinarySI))
	add("history.ageSeconds", change.HistoryAgeMillis/1000)
	add("history.revisions", change.HistoryRevisions)
	if change.HistoryVersions != 0 {
		parts = append(parts, fmt.Sprint("history.versions to ", max(change.HistoryVersions, 0)))
	}
	add("featureLevel", change.FeatureLevel)
	return strings.Join(parts, ", ")
}

// storeStatus returns status.store. It keeps the last known settings while there is no leader.
func storeStatus(o *Observed, plan Plan) *v1.StoreStatus {
	if plan.view.leader == nil {
		return o.Cluster.Status.Store.DeepCopy()
	}
	store := reportedStore(o, plan)
	if store == nil {
		return nil
	}
	roundUpToKiB := func(bytes int64) resource.Quantity {
		return *resource.NewQuantity((bytes+1023)/1024*1024, resource.BinarySI)
	}
	return &v1.StoreStatus{
		Quota: roundUpToKiB(store.QuotaBytes),
		History: v1.HistoryStatus{
			Size: roundUpToKiB(store.HistoryBytes), AgeSeconds: int64((store.HistoryAgeMillis + 999) / 1000),
			Revisions: int64(store.HistoryRevisions), Versions: store.HistoryVersions,
		},
		FeatureLevel: int64(store.FeatureLevel),
	}
}
