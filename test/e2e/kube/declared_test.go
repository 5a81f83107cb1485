package kube

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// declaredRows manage access only through manifests.
var declaredRows = []row{
	{name: "apply the production sample", tier: tier.Long, needs: anOperator | nodeControl, run: (*suite).applyProduction},
	{name: "replace every node", tier: tier.Release, needs: anOperator | nodeControl, run: (*suite).replaceNodePool},
	{name: "manage teams from git", tier: tier.Release, needs: anOperator | nodeControl, run: (*suite).manageTeams},
	{name: "close an open cluster", tier: tier.Release, needs: anOperator | nodeControl, run: (*suite).closeOpenCluster},
}

func (s *suite) applyProduction(t *testing.T) {
	s.startProduction(t, s.newFixture(t, "platform"), s.newFixture(t, "pay"))
}

// startProduction applies the whole sample, with some edits and an enforced NetworkPolicy, and awaits its reader.
func (s *suite) startProduction(t *testing.T, shop, pay *fixture, edits ...string) {
	shop.create()
	pay.create()
	shop.enforceNetworkPolicies()
	sample := shop.configSample("production.yaml", append(edits, "pay", pay.namespace, "17 3 * * *", "17 3 29 2 *",
		"age1...", s.backupKey.Recipient().String())...)
	_, err := s.try(t.Context(), sample, "kubectl", "apply", "--filename=-")
	shop.must(err)
	log := pay.awaitOutput("checkout", "postgres://db")
	if strings.Contains(log, `"status":40`) {
		t.Errorf("the application was denied, or saw an empty store:\n%s", log)
	}
	shop.connect()
	shop.expectPeerPortsBlocked()
	shop.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "match the spec")
}

// sharedCluster returns a RaftCluster for some teams, with further fields of its spec.
func sharedCluster(fields string, teams ...*tenant) string {
	var names []string
	for _, team := range teams {
		names = append(names, team.namespace)
	}
	return "apiVersion: conclave.dev/v1\nkind: RaftCluster\nmetadata: {name: cfg}\n" +
		"spec: {configFrom: {namespaces: [" + strings.Join(names, ", ") + "]}, " + fields + "}"
}

// loseCluster deletes the cluster and its members' volumes.
func (p *fixture) loseCluster() {
	p.t.Helper()
	p.ctl("delete", "raftcluster", sampleCluster)
	p.ctl("delete", "pvc", "--selector", v1.LabelCluster+"="+sampleCluster)
}

// manageTeams adds a team, removes one, rebuilds the cluster, and restores a backup from before all that.
func (s *suite) manageTeams(t *testing.T) {
	s.loadReaders(t)
	p := s.newFixture(t, "shared")
	a, b, removed, added := p.newTenant("a"), p.newTenant("b"), p.newTenant("removed"), p.newTenant("added")
	p.create((&team{fixture: p}).newCA(), backupPVC)
	// step applies the cluster, and then a new value for each team. Each team reads its own key, and no other.
	step := func(value, fields string, teams ...*tenant) {
		t.Log(value)
		entries := ""
		for _, team := range teams {
			entries += team.entry() + ", "
		}
		p.create(sharedCluster(`tls: {caSecretName: cfg-own-ca},
  backup: {schedule: "17 3 29 2 *", to: {claimName: backups}}, store: {namespaces: [`+entries+"]}, "+fields, teams...))
		p.connect()
		for _, team := range teams {
			team.commit(value)
			team.ctl("wait", "--for=condition=Ready", "--timeout=100s", "configset/live")
			token := team.token()
			p.expect(0, token, "GET "+team.keyPath(), "", "200", value)
			p.expect(1, token, "PUT "+team.keyPath(), "1", "403")
			p.expect(2, "", "GET "+team.keyPath(), "", "401")
			p.expect(0, p.adminToken, "GET /v1/settings/"+team.namespace, "", "200", "1048576")
			p.expect(0, p.adminToken, "GET /v1/access/"+team.namespace, "", "200", `"sensitive":["db/"]`)
			for _, other := range []*tenant{a, b, removed, added} {
				if other != team {
					p.expect(2, token, "GET "+other.keyPath(), "", "403")
				}
			}
		}
	}
	awaitReaders := func(value string) {
		for _, team := range []*tenant{a, added} {
			team.awaitReaders(value)
			team.ctl("wait", "--for=condition=Ready", "--timeout=100s", "configchannel/live")
		}
	}

	step("at-first", "", a, b, removed)
	a.startReaders()
	a.awaitReaders("at-first")
	p.backUpNow("now")
	p.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")

	step("after-adding", "", a, b, removed, added)
	added.startReaders()
	awaitReaders("after-adding")

	step("after-removing", "", a, b, added)
	p.expect(0, removed.token(), "GET "+removed.keyPath(), "", "403")
	awaitReaders("after-removing")

	p.loseCluster()
	step("after-rebuilding", "", a, b, added)
	p.expect(0, removed.token(), "GET "+removed.keyPath(), "", "403")
	awaitReaders("after-rebuilding")

	p.loseCluster()
	step("after-restoring", "bootstrap: {restore: {from: {claimName: backups}}}", a, b, added)
	awaitReaders("after-restoring")
	p.expect(0, removed.token(), "GET "+removed.keyPath(), "", "403")
	events := p.ctl("get", "events", "--field-selector=reason=ConfigSetsBehind", "--no-headers")
	if strings.Contains(events, "ConfigSetsBehind") {
		t.Errorf("readers waited for the whole minute:\n%s", events)
	}
}

// closeOpenCluster commits rules and Enforced together, and kills the operator while it writes the rules.
func (s *suite) closeOpenCluster(t *testing.T) {
	s.loadReaders(t)
	p := s.newFixture(t, "open")
	team := p.newTenant("reading")
	p.create(sharedCluster("access: {mode: Open}", team))
	p.awaitReason(v1.ConditionAccessGuarded, v1.ReasonAccessOpen, "")
	p.connectInAnyMode()
	if !strings.HasSuffix(strings.TrimSpace(p.ctl("get", "raftcluster")), v1.ReasonAccessOpen) {
		t.Error("the last column of kubectl get doesn't say that the cluster is open")
	}
	team.commit("while-open")
	team.startReaders()
	team.awaitReaders("while-open")

	// commit declares 300 namespaces, and then one more entry.
	commit := func(prefix, last string) time.Time {
		entries := ""
		for i := range 300 {
			entries += strings.ReplaceAll(team.entry(), team.namespace, fmt.Sprint(prefix, i)) + ", "
		}
		began := time.Now()
		p.create(sharedCluster("access: {mode: Enforced}, store: {namespaces: ["+entries+last+"]}", team))
		return began
	}
	operator := containerProcesses(t, s.operatorPod(t))[0]
	commit("first", team.entry())
	p.awaitStatus(p.adminToken, "GET /v1/settings/first0", "200")
	p.must(syscall.Kill(operator, syscall.SIGKILL))
	p.expect(0, "", "GET "+team.keyPath(), "", "200") // The kill came before the mode.
	p.connect()
	p.expect(0, "", "GET "+team.keyPath(), "", "401")
	team.commit("when-closed")
	team.awaitReaders("when-closed")
	reads := team.ctl("logs", "curl")
	succeeded := strings.Count(reads, " HTTP 200")
	if succeeded != strings.Count(reads, " HTTP ") {
		t.Errorf("curl failed a read:\n%s", reads)
	}
	s.recordMeasurement("reads with curl while the cluster was closed", succeeded)

	began := commit("second", team.entry())
	p.awaitReason(v1.ConditionStoreConfigured, v1.ReasonSettingsApplied, "")
	s.recordMeasurement("300 namespaces declared, and 300 dropped", time.Since(began))
	team.ctl("wait", "--for=condition=Ready", "--timeout=100s", "configchannel/live")
	p.put("/v1/kv/other/key", "1") // The next poll compares all entries.
	before := p.storeRevision()
	time.Sleep(35 * time.Second)
	after := p.storeRevision()
	if after != before {
		t.Errorf("at rest, the revision rose from %s to %s", before, after)
	}

	token := team.token()
	began = commit("second", "{name: "+team.namespace+", rules: []}")
	p.awaitStatus(token, "GET "+team.keyPath(), "403")
	s.recordMeasurement("one changed rule among them -> in force", time.Since(began))
}
