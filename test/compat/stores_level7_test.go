package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// slowPolicy keeps a leader from moving a rollout while a test reads the fixture.
	slowPolicy = `{"prefix":"app/","bakeMillis":604800000,"timeoutMillis":604800000,"silenceMillis":300000}`
	// reportingPolicy has a short silence, because a new leader waits that long for readers.
	reportingPolicy = `{"prefix":"app/","bakeMillis":604800000,"timeoutMillis":604800000,"silenceMillis":5000}`

	retryScheduled = `{"action":"retry","retry":"scheduled"}`
	retryInOutage  = `{"action":"retry","retry":"outage"}`
)

// The API doesn't show these fields, so no recorded answer has them.
func TestTheLevel7BackupKeepsTheLeadersFields(t *testing.T) {
	file := readFile(t, unzip(t, "testdata/backups/level7.zip"), "cfg.backup.gz")
	reader, err := backup.Unpack(strings.NewReader(file), nil)
	check(t, err)
	state, err := reader.Load(config.FeatureLevel)
	check(t, err)
	if got := state.View().Channel("reverting", "live").Attempt; !got.Reverts {
		t.Errorf("got %+v, want a revert", got)
	}
	retried := state.View().Channel("exported", "live")
	documents := retried.Fleet.Documents
	if len(documents) != 1 || !documents[0].Awaited {
		t.Fatalf("got %+v, want one awaited document", documents)
	}
	failed := config.FailedDocument{ID: documents[0].ID, Name: documents[0].Name, InTrial: true}
	want := config.Attempt{Retry: config.RetryScheduled, ScheduledRetries: 1, Accepted: true, Shared: true, Failed: failed}
	if retried.Attempt != want {
		t.Errorf("got %+v, want %+v", retried.Attempt, want)
	}
}

// writeLevel7Scenario makes the quick writes of feature level 7 and returns the requests that show them.
func (n *node) writeLevel7Scenario(namespace string) []request {
	s := &scenario{node: n}
	s.retry(namespace + "-retried")
	s.editPolicy(namespace + "-policy")
	s.correctMerges(namespace + "-merged")
	return s.probes
}

// writeLongLevel7Scenario makes the writes of level 7 that take many log entries or seconds.
// A fixture holds them once.
func (n *node) writeLongLevel7Scenario() []request {
	s := &scenario{node: n}
	s.exceedOldLimits("many")
	s.startRevert("reverting")
	s.retryOnExport("exported")
	return s.probes
}

// retry leaves a channel with each cause of a withdrawal, and with each kind of retry.
func (s *scenario) retry(namespace string) {
	withdraw := func(cause string) string {
		return `{"action":"withdraw","reason":"it failed","cause":"` + cause + `"}`
	}
	s.releaseTwice(namespace)
	s.channel(namespace, "once", slowPolicy, startV1, startV2, withdraw("never-worked"))
	s.channel(namespace, "scheduled", slowPolicy, startV1, startV2, withdraw("never-worked"),
		retryScheduled, withdraw("never-worked"), retryScheduled, withdraw("inconclusive"))
	s.channel(namespace, "outage", slowPolicy, startV1, startV2, withdraw("evidence"), retryInOutage, withdraw("evidence"))
	s.channel(namespace, "ended", slowPolicy, startV1, startV2, withdraw("inconclusive"), withdraw("person"))
	s.show(200, "/v1/channels/"+namespace, "/v1/activity?events=1&namespace="+namespace)
}

// editPolicy causes every phrase of a policy's event, with each unit of time and a clipped text.
// The state hash covers their wording.
func (s *scenario) editPolicy(namespace string) {
	s.write(201, "PUT", "/v1/access/"+namespace, `{"mode":"enforced","rules":[{"who":["token:ci","team:pay","team:sre"],"may":["read"],"keys":[""]}]}`)
	s.channel(namespace, "live", `{"prefix":"app/`+strings.Repeat("ü", 110)+`/",
		"checks":["errors"],"reporters":["token:ci"],"approvers":["team:pay","team:sre"]}`)
	s.channel(namespace, "live", `{"prefix":"app/","steps":["1","30%","100%"],
		"bakeMillis":1500,"timeoutMillis":7200000,"silenceMillis":45000,"tolerancePercent":9,
		"checks":["latency"],"reporters":["team:pay"],"approvers":["token:ci"]}`)
	s.write(204, "DELETE", "/v1/channels/"+namespace+"/live", "")
	s.show(200, "/v1/activity?events=1&namespace="+namespace)
}

// correctMerges renders a source of each kind that level 7 corrects.
func (s *scenario) correctMerges(namespace string) {
	const encrypted = "password: ENC[AES256_GCM,data:YQ==,type:str]\nsops:\n  mac: ENC[AES256_GCM,data:Yg==,type:str]\n  version: 3.9.0\n"
	for _, file := range [][2]string{
		{"banner.properties", "a=1\n#---\nspring.config.activate.on-profile=prod\nb=2\n# Pools\n#---\nc=3\n"},
		{"own.yaml", "spring.profiles.active: prod\npool: 8\n---\nspring.config.activate.on-profile: prod\npool: 32\n"},
		{"base/secrets.yaml", "user: ENC[AES256_GCM,data:Yw==,type:str]\n" + encrypted},
		{"prod/secrets.yaml", encrypted},
	} {
		s.write(201, "PUT", "/v1/kv/"+namespace+"/"+file[0], file[1], "Content-Type", textType)
	}
	render := "/v1/render/" + namespace
	s.show(200, render+"?key=banner.properties&profile=dev", render+"?key=own.yaml&profile=default",
		render+"?prefix=base/&overlay=prod/&key=secrets.yaml")
}

// exceedOldLimits makes one channel and one release more than level 6 allows.
func (s *scenario) exceedOldLimits(namespace string) {
	s.write(201, "PUT", "/v1/kv/"+namespace+"/app/workers", "1")
	const oldMaxReleases, oldMaxChannels = 100, 32
	for i := range oldMaxReleases + 1 {
		s.write(201, "PUT", fmt.Sprint("/v1/releases/", namespace, "/v", i), `{"prefix":"app/"}`)
	}
	for i := range oldMaxChannels + 1 {
		s.channel(namespace, fmt.Sprint("c", i), `{"prefix":"app/"}`)
	}
	s.show(200, "/v1/channels/"+namespace, "/v1/releases/"+namespace)
}

// startRevert leaves a running rollout that the leader has marked as a revert.
func (s *scenario) startRevert(namespace string) {
	s.releaseTwice(namespace)
	s.channel(namespace, "live", reportingPolicy, startV1, startV2, `{"action":"promote"}`, startV1)
	s.reportUntil(namespace, "state=applying", "scope=trial", "first", "web")
	s.channel(namespace, "live", slowPolicy)
	s.show(200, "/v1/channels/"+namespace)
}

// retryOnExport leaves a running retry of a release that failed in an export's trial.
// The export has accepted its second trial, and owes a verdict on the update of its workloads.
func (s *scenario) retryOnExport(namespace string) {
	s.releaseTwice(namespace)
	s.channel(namespace, "live", reportingPolicy, startV1, startV2)
	s.reportUntil(namespace, "state=rejected; reason=crash", "scope=trial; cause=never-worked", "cause", "never-worked")
	s.write(200, "POST", "/v1/rollouts/"+namespace+"/live", retryScheduled)
	s.reportUntil(namespace, "state=accepted", "scope=trial", "accepted", true)
	s.reportUntil(namespace, "state=applying", "waiting=progress; update=shared", "shared", true)
	s.channel(namespace, "live", slowPolicy)
	s.show(200, "/v1/channels/"+namespace)
}

// reportUntil acts as an export of the group web, until a field of the rollout has a value.
// The export accepts the stable release, and reports the verdict and the facts on the candidate.
func (s *scenario) reportUntil(namespace, verdict, facts, field string, want any) {
	s.t.Helper()
	const export = "kind=export; group=web; stable=worked"
	render := "/v1/render/" + namespace + "?prefix=app/&channel=live"
	stable := s.expect(200, gets(render)[0]).Header["ETag"]
	etag := stable
	for deadline := time.Now().Add(timeout); ; time.Sleep(100 * time.Millisecond) {
		header := headers{"If-None-Match": etag, "Conclave-Reader": "files; state=accepted", "Conclave-Reader-Facts": export}
		if etag != stable {
			header["Conclave-Reader"] = "files; " + verdict
			header["Conclave-Reader-Facts"] = export + "; " + facts
		}
		reply := s.send(s.client, request{"GET", render, header, ""})
		if reply.Status >= 400 {
			s.t.Fatalf("the node refused the report %v: %+v", header, reply)
		}
		etag = reply.Header["ETag"]
		channel := s.expect(200, gets("/v1/channels/" + namespace + "/live")[0])
		rollout := object(object(channel.Document)["rollout"])
		if rollout[field] == want {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("the rollout's %s isn't %v after %v: %v", field, want, timeout, rollout)
		}
	}
}
