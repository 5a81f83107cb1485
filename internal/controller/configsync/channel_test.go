package configsync_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// retains keeps the channel of a deleted ConfigChannel, whose deletion then needs no operator.
const retains = "retention: {whenDeleted: Retain}"

// channel applies the ConfigChannel live, with one short step.
func (s *fixture) channel(namespace, spec string) *unstructured.Unstructured {
	s.t.Helper()
	return s.apply(namespace,
		s.manifest("ConfigChannel", "live", `prefix: app/, steps: ["1"], bake: 0s, silence: 15s, `+spec))
}

// subscribe runs a reader of pay's channel, which rejects the value "bad". It returns the reader's document.
func (s *fixture) subscribe(t *testing.T) *atomic.Value {
	var running atomic.Value
	running.Store("")
	var following sync.WaitGroup
	following.Go(func() {
		options := store.FollowOptions{RenderOptions: store.RenderOptions{Prefix: "app/", Channel: "live", Reader: "pod.1"}}
		_ = s.store.Follow(t.Context(), s.pay, options, func(_ context.Context, d *store.Document) error {
			if strings.Contains(string(d.Bytes), "bad") {
				return errors.New("a bad value")
			}
			running.Store(string(d.Bytes))
			return nil
		})
	})
	t.Cleanup(following.Wait)
	return &running
}

func (s *fixture) storedChannel() *store.Channel {
	s.t.Helper()
	channel, err := s.store.Channel(s.t.Context(), s.pay, "live", store.ChannelOptions{})
	must(s.t, err)
	return channel
}

// commit changes pay's ConfigSet, and waits until the ConfigChannel has a reason for those keys.
func (s *fixture) commit(live *unstructured.Unstructured, value, reason string, parts ...string) {
	s.t.Helper()
	before := s.field(live, "status.digest")
	s.await(s.set(s.pay, "app", "prefix: app/, data: {a: "+value+"}"), "Synced")
	eventually(s.t, "true", func() string { return fmt.Sprint(s.field(live, "status.digest") != before) })
	s.await(live, reason, parts...)
}

func TestChannelWithChecksAndExports(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	var running atomic.Pointer[atomic.Value]
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		samples := `{"value": [1, "1"]}`
		if query := r.PostFormValue("query"); query == "typo(" {
			http.Error(w, `{"status": "error", "errorType": "bad_data", "error": "unclosed parenthesis"}`, http.StatusBadRequest)
			return
		} else if query != `up{pod=~"(pod[.]1)"}` {
			samples = ""
		} else if r.PostFormValue("time") == "" && strings.Contains(running.Load().Load().(string), "slow") {
			samples = `{"value": [1, "0"]}`
		}
		_, _ = fmt.Fprintf(w, `{"status": "success", "data": {"resultType": "vector", "result": [%s]}}`, samples)
	}))
	t.Cleanup(prometheus.Close)
	s.prometheusURL = prometheus.URL
	s.operate(quick, false)
	s.protect(s.pay, access.Enforced)
	live := s.await(s.channel(s.pay, `checks: [{name: up, query: "typo("}]`), "NoKeys")
	s.await(s.channel(s.shop, "namespace: "+s.pay), "Forbidden", "configchannels:"+s.shop)
	var exports []*unstructured.Unstructured
	for _, format := range []string{"Files", "EnvFile"} {
		exports = append(exports,
			s.await(s.export(s.pay, strings.ToLower(format), "source: {prefix: app/, channel: live}, format: "+format),
				"SourceEmpty"))
	}
	s.commit(live, "one", "Synced")
	running.Store(s.subscribe(t))
	eventually(t, "1", func() string { return s.field(live, "status.readers") })
	s.commit(live, "slow", "ChecksUnavailable", "unclosed parenthesis")
	s.await(s.channel(s.pay, `checks: [{name: up, query: "other"}]`),
		"ChecksUnavailable", `no data for the readers ["pod.1"]`)
	live = s.await(s.channel(s.pay, `checks: [{name: up, query: 'up{pod=~"$readers"}'}]`),
		"Withdrawn", "check up failed 2 times in a row: the query returned 0")
	for _, export := range exports {
		s.awaitData(s.await(export, "Synced"), "one")
		s.equal("changes of the export", s.field(export, "status.changes"), 1)
	}
	s.commit(live, "slow, b: other", "Withdrawn") // It brings the withdrawn value along.
	s.commit(live, "two", "Synced")
	for _, export := range exports {
		s.awaitData(export, "two")
	}
	for _, reason := range []string{"RolloutStarted", "RolloutCompleted", "Withdrawn,", "WithdrawnChangesReturn"} {
		eventually(t, "Reason:"+reason, func() string {
			var events eventsv1.EventList
			must(t, s.api.List(t.Context(), &events, client.InNamespace(s.pay)))
			return events.String()
		})
	}
}

// allowOnly enforces one rule in pay.
func (s *fixture) allowOnly(who string, permission access.Right) {
	rules := []access.Rule{{Who: []string{who}, May: []access.Right{permission}, Keys: []string{""}}}
	_, err := s.store.PutAccess(s.t.Context(), s.pay,
		&access.Document{Mode: access.Enforced, Rules: rules}, store.AccessOptions{})
	must(s.t, err)
}

// enforceWithReviewer returns the client of token:reviewer, who may only read pay.
func (s *fixture) enforceWithReviewer() *store.Client {
	secret, token := access.NewToken("reviewer", time.Now(), time.Now().Add(time.Hour))
	_, err := s.store.PutAccess(s.t.Context(), "", &access.Document{Tokens: []access.Token{token}}, store.AccessOptions{})
	must(s.t, err)
	reviewer, err := store.New(store.Options{Endpoints: []string{"http://" + s.address}, Token: secret})
	must(s.t, err)
	s.t.Cleanup(reviewer.Close)
	s.allowOnly("token:reviewer", access.Read)
	return reviewer
}

// addReviewer makes token:reviewer the approver of the channel live.
func (s *fixture) addReviewer() {
	policy := s.storedChannel().Policy
	policy.Approvers = []string{"token:reviewer"}
	_, err := s.store.SetChannel(s.t.Context(), s.pay, "live", policy, store.ChannelWriteOptions{})
	must(s.t, err)
}

func TestChannelWithApprovers(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	reviewer := s.enforceWithReviewer()
	s.operate(quick, false)
	live := s.await(s.channel(s.pay, ""), "NoKeys")
	s.addReviewer()
	export := s.export(s.pay, "app", "source: {prefix: app/, channel: live}")
	s.commit(live, "one", "AwaitingApproval", "conclave rollout approve "+s.pay+" live")
	s.await(export, "SourceEmpty")
	waiting := s.storedChannel()
	s.remove(live)
	live = s.await(s.channel(s.pay, ""), "AwaitingApproval") // It sets its policy again.
	s.equal("the channel's revision", s.storedChannel().Revision, waiting.Revision)
	_, err := reviewer.ApproveRollout(t.Context(), s.pay, "live", store.ChannelWriteOptions{IfRevision: waiting.Revision})
	must(t, err)
	s.await(live, "Synced")
	s.awaitData(export, "a:one")

	live = s.await(s.channel(s.pay, "timeout: 1m"), "Forbidden", "The channel has approvers")
	s.allowOnly("configchannels:"+s.pay, access.Access)
	s.commit(s.await(live, "Synced"), "two", "AwaitingApproval")
	policy := s.storedChannel().Policy
	s.equal("the approvers and the timeout", fmt.Sprint(policy.Approvers, *policy.TimeoutMillis), "[token:reviewer] 60000")
	s.awaitData(export, "a:one")
}

// TestChannelWithRefusedOwner moves a channel from shop to pay, whose team can't delete shop's ConfigChannel.
func TestChannelWithRefusedOwner(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	setRules := func(rules ...access.Rule) {
		_, err := s.store.PutAccess(t.Context(), s.pay, &access.Document{Rules: rules}, store.AccessOptions{})
		must(t, err)
	}
	forShop := access.Rule{
		Who: []string{"configchannels:" + s.shop}, May: []access.Right{access.Read, access.Write}, Keys: []string{"app/"},
	}
	s.put(s.pay, "app/a", "one")
	s.operate(quick, false)
	for _, refusal := range []struct {
		reason string
		apply  func()
	}{
		{"Forbidden", func() { setRules() }},
		{"NamespaceNotAllowed", func() { s.allow("[" + s.pay + "]") }},
	} {
		setRules(forShop)
		former := s.await(s.channel(s.shop, "namespace: "+s.pay+", timeout: 1m"), "Synced")
		heir := s.await(s.channel(s.pay, "timeout: 2m, "+retains), "ChannelTaken", s.shop+"/live")
		refusal.apply()
		s.await(former, refusal.reason)
		s.await(heir, "Synced")
		s.equal("the timeout after "+refusal.reason, *s.storedChannel().Policy.TimeoutMillis, int64(120_000))
		s.remove(heir)
	}
}

// TestChannelSurvivesRestartsAndRestores restores the node's data directory from a copy.
func TestChannelSurvivesRestartsAndRestores(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	dir, backup := s.nodes[0].Dir, t.TempDir()+"/backup"
	replace := func(from, to string) {
		s.killNodes()
		must(t, os.RemoveAll(to))
		output(t, "cp", "-a", from, to)
		s.startNodes()
	}
	restore := func(live *unstructured.Unstructured, id, reason string) {
		s.patchStatus(s.cluster, `{"clusterID": null}`)
		// After a delivered change, Ready stays True, and only a condition of this name shows the outage.
		eventually(t, "StoreUnavailable", func() string { return s.field(live, "status.conditions") })
		replace(backup, dir)
		s.patchStatus(s.cluster, `{"clusterID": "`+id+`"}`)
		eventually(t, id, func() string { return s.field(live, "status.caughtUpClusterID") })
		// If the ConfigSet wrote its keys only after the test's next step, they would count as a new change.
		set := live.DeepCopy()
		set.SetKind("ConfigSet")
		set.SetName("app")
		eventually(t, "cluster "+id, func() string { return "cluster " + s.field(set, "status.observedClusterID") })
		s.await(set, "Synced")
		s.await(live, reason)
	}
	live := s.channel(s.pay, retains)
	s.put(s.pay, "app/a", "one")
	t.Run("the first operator", func(first *testing.T) {
		s.t = first
		defer func() { s.t = t }()
		s.operate(quick, false)
		s.await(live, "Synced")
		s.subscribe(t)
		s.commit(live, "bad", "Withdrawn", "reader pod.1 rejected the candidate")
	})
	withdrawn := s.storedChannel()
	s.remove(live)
	s.operate(quick, false)
	live = s.await(s.channel(s.pay, retains), "Withdrawn")
	s.equal("the channel's revision", s.storedChannel().Revision, withdrawn.Revision)

	s.commit(live, "two", "Synced")
	replace(dir, backup)
	_, err := s.store.UndoRollout(t.Context(), s.pay, "live", store.RolloutOptions{})
	must(t, err)
	restore(s.await(live, "Undone"), "2", "Undone")
	s.equal("stable after an undo and a restore", s.storedChannel().Stable, withdrawn.Stable)

	s.commit(live, "bad-again", "Withdrawn")
	restore(live, "3", "Withdrawn")
	s.equal("stable after a later withdrawal and a restore", s.storedChannel().Stable, withdrawn.Stable)
	s.awaitChannelMetric("Withdrawn")

	s.commit(live, "three", "Synced")
	restore(live, "4", "Synced")
	s.equal("the last rollout", s.storedChannel().Rollout.Reason, "the starter skipped the steps")
	s.awaitChannelMetric("Synced")

	s.commit(live, "bad-at-last", "Withdrawn")
	restore(live, "5", "StableLost")
	s.commit(live, "three", "Synced")
	s.equal("the hold after a revert", s.storedChannel().Held, "")

	s.commit(live, "bad-at-last", "Withdrawn")
	restore(live, "6", "StableLost")
	held := s.storedChannel()
	if !strings.Contains(held.Held, s.field(live, "status.rollout.stable")) {
		t.Errorf("the channel is %+v, want it held for the lost release", held)
	}
	_, err = s.store.StartRollout(t.Context(), s.pay, "live", store.StartOptions{Release: held.Stable, Now: true})
	must(t, err)
	s.await(live, "Overridden", "Readers get release "+held.Stable)
	s.remove(live)
	s.awaitChannelMetric("")
}

func (s *fixture) awaitChannelMetric(reason string) {
	s.t.Helper()
	eventually(s.t, "["+reason+"]", func() string {
		families, err := metrics.Registry.Gather()
		must(s.t, err)
		var found []string
		for _, family := range families {
			for _, series := range family.GetMetric() {
				if labels := series.GetLabel(); family.GetName() == "conclave_configchannel_status" &&
					labels[1].GetValue() == s.pay {
					found = append(found, labels[2].GetValue()) // sorted: name, namespace, reason
				}
			}
		}
		return fmt.Sprint(found)
	})
}

// TestExportWithReusedReleaseName moves the channel between an export's question for its release and the
// read of that release. Other content then takes the release's name.
func TestExportWithReusedReleaseName(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	release := func(name, value string) error {
		_, put := s.store.Put(t.Context(), s.pay, "app/a", []byte(value), store.PutOptions{Type: "text/plain"})
		_, made := s.store.MakeRelease(t.Context(), s.pay, name, store.MakeReleaseOptions{Prefix: "app/"})
		return errors.Join(put, made)
	}
	start := func(name string) error {
		_, err := s.store.StartRollout(t.Context(), s.pay, "live", store.StartOptions{Release: name, Now: true})
		return err
	}
	_, err := s.store.SetChannel(t.Context(), s.pay, "live",
		store.ChannelPolicy{Prefix: "app/"}, store.ChannelWriteOptions{})
	must(t, errors.Join(err, release("v1", "one"), release("v2", "two"), start("v1")))
	reuseName := sync.OnceFunc(func() {
		moved := start("v2")
		_, deleted := s.store.DeleteRelease(t.Context(), s.pay, "v1", store.DeleteReleaseOptions{})
		if err := errors.Join(moved, deleted, release("v1", "never rolled out")); err != nil {
			t.Error(err)
		}
	})
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.address})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/batch" {
			reuseName()
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	s.address = proxy.Listener.Addr().String()
	s.operate(quick, false)
	export := s.export(s.pay, "app", "source: {prefix: app/, channel: live}, format: Files")
	s.await(export, "Synced")
	s.equal("the content", s.field(configMapOf(export), "data"), "map[a:two]")
	s.equal("changes of the export", s.field(export, "status.changes"), 1)
}
