package explain

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/writereason"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// newService returns a pod whose last release changed DB_POOL from 8 to 2, in revision 5.
func newService(t *testing.T) *fixture {
	f := newFixture(t)
	f.write("first", "base/app.yaml", "db: {host: localhost, pool: 8}", "prod/app.yaml", "db: {host: db1}")
	f.roll(true)
	f.write("save connections", "base/app.yaml", "db: {host: localhost, pool: 2}")
	f.roll(true)
	f.deploy(layeredEnv, map[string]string{"DB_HOST": "db1", "DB_POOL": "2"})
	return f
}

func TestExplainPod(t *testing.T) {
	got, err := newService(t).run("pod/web-1", "-n", "shop")
	const want = `Pod web-1
  Container app gets variables from ConfigExport web.
  It runs live-r5, the stable release of channel live in namespace shop.

  revision 5  2027-01-05 10:06:00Z  admin  save connections
    DB_POOL = 2   (was 8; set by base/app.yaml)

  revision 1  2027-01-05 10:02:00Z  admin  first
    DB_HOST = db1   (set by prod/app.yaml; overrides localhost of base/app.yaml)

Way back
  Return all readers of channel live to release live-r2 at once:
    conclave rollout undo shop live
  Revert revision 5, so that the keys have the old values too:
    conclave revert shop 5 --yes
`
	if err != nil || got != want {
		t.Errorf("explain pod/web-1 = %v:\n%s\nwant:\n%s", err, got, want)
	}
}

func TestExplainSelectsField(t *testing.T) {
	f := newService(t)
	f.expect("pod/web-1 db.pool", "DB_POOL = 2", "rollout undo", "!DB_HOST")
	f.expect("pod/web-1 db", "DB_POOL", "DB_HOST")
	f.expect("pod/web-1 DB_HOST", "no earlier value", "!DB_POOL")
	f.expect("pod/web-1 db.po", "error: ", "omit it to list all fields")
	f.expect("pod/web-1 db.pool --output json",
		`"name":"DB_POOL","value":"2","was":"8","key":"base/app.yaml","change":{"namespace":"shop","revision":5,`,
		`"command":"conclave rollout undo shop live"`)
}

func TestExplainBlamesRemovedOverride(t *testing.T) {
	for name, prod := range map[string]string{"line": "other: 1", "key": "-"} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.write("first", "base/app.yaml", "host: localhost", "prod/app.yaml", "{host: db1, other: 1}")
			f.write("tidy up", "prod/app.yaml", prod)
			data := map[string]string{"HOST": "localhost", "OTHER": "1"}
			if prod == "-" {
				delete(data, "OTHER")
			}
			f.deploy(liveEnv, data)
			f.expect("pod/web-1", "tidy up\n    HOST = localhost   (was db1; set by base/app.yaml)", "revert shop 2", "!undo")
			if prod == "-" {
				f.expect("pod/web-1 other", "tidy up\n    OTHER is removed   (was 1)")
			}
		})
	}
}

func TestExplainSkipsVersionThatDoesNotParse(t *testing.T) {
	f := newFixture(t)
	f.write("first", "base/app.yaml", "{host: a, pool: 8}")
	f.write("typo", "base/app.yaml", "{host: a, pool: 2")
	f.write("repair", "base/app.yaml", "{host: a, pool: 2}")
	f.deploy(liveEnv, map[string]string{"HOST": "a", "POOL": "2"})
	f.expect("pod/web-1", "repair\n    POOL = 2   (was 8", "first\n    HOST = a")
}

// The node renders each content, so the test also shows that the command's own render has the same bytes.
func TestExplainFormats(t *testing.T) {
	for _, c := range []struct {
		format, keys, file, want string
	}{
		{"Env", "", "", "DB_POOL = 2   (was 4; set by prod/db/pool; overrides 8 of base/db/pool)"},
		{"JSON", "", "config.json", "config.json:db.pool = 2   (was 4; set by prod/db/pool; overrides 8 of base/db/pool)"},
		{"YAML", "", "config.yaml", "config.yaml:db.pool = 2   (was 4; set by prod/db/pool"},
		{"Properties", "", "config.properties", "config.properties:db.pool = 2   (was 4; set by prod/db/pool"},
		{"Dotenv", "", "config.env", "config.env:DB_POOL = 2   (was 4; set by prod/db/pool"},
		{"EnvFile", "", "config.env", "config.env:NOTE = a #b"},
		{"TOML", "app.yaml", "config.toml", "config.toml:hosts[0] = c   (set by prod/app.yaml; overrides a of base/app.yaml)"},
		{"YAML", "app.yaml,.env", "config.yaml", "config.yaml:log.level = debug   (set by prod/.env; overrides info of base/app.yaml)"},
	} {
		t.Run(c.format+" "+c.keys, func(t *testing.T) {
			f := newFixture(t)
			f.write("first", "base/db/pool", "8", "prod/db/pool", "4", "base/note", "a #b", "prod/.env", "LOG_LEVEL=debug",
				"base/app.yaml", "{hosts: [a, b], log: {level: info}}", "prod/app.yaml", "hosts: [c]")
			f.write("second", "prod/db/pool", "2")
			o := client.RenderOptions{Prefix: "base/", Overlays: client.Overlay("prod/")}
			o.Format = client.Format(exportFormats[c.format])
			keys := ""
			if c.keys != "" {
				o.Keys = client.Keys(strings.Split(c.keys, ",")...)
				keys = `, "keys": ["` + strings.ReplaceAll(c.keys, ",", `", "`) + `"]`
			}
			rendered, err := f.admin.Render(t.Context(), "shop", o)
			must(t, err)
			data := map[string]string{c.file: string(rendered.Bytes)}
			if c.file == "" {
				data = map[string]string{}
				for _, variable := range regexp.MustCompile(`(\w+)='(.*)'`).FindAllStringSubmatch(string(rendered.Bytes), -1) {
					data[variable[1]] = variable[2]
				}
			}
			f.deploy(`"format": "`+c.format+`", "source": {"prefix": "base/", "overlays": ["prod/"]`+keys+`}`, data)
			f.expect("pod/web-1", "It runs keys of namespace shop.", c.want, "!unknown")
		})
	}
}

func TestExplainTree(t *testing.T) {
	f := newFixture(t)
	f.write("first", "base/app.properties", "host=a\npool=8\n", "prod/app.properties", "pool=4\n")
	f.write("second", "prod/app.properties", "pool=2\n")
	f.deploy(`"format": "Tree", "source": {"prefix": "base/", "overlays": ["prod/"]}`,
		map[string]string{"app.properties": "host=a\npool=2\n"})
	f.expect("pod/web-1", "app.properties:pool = 2   (was 4; set by prod/app.properties", "!unknown")
}

func TestExplainUsesOfContainer(t *testing.T) {
	f := newFixture(t)
	data := map[string]string{"A": "1", "B": "2", "app.yaml": "pool: 8", "logo": "two\nlines"}
	for key, value := range data {
		f.write("first", "app/"+key, value)
	}
	f.deploy(`"source": {"prefix": "app/"}`, data)
	f.save("configmap/other", `{"data": {"B": "3"}}`)
	f.save("secret/closed.err", `Error from server (Forbidden): secrets "closed" is forbidden`)
	const volume = `"volumes": [{"name": "v", "configMap": {"name": "web"}}],`
	const items = `"volumes": [{"name": "v", "projected": {"sources": [{"configMap": {"name": "web",
		"items": [{"key": "app.yaml", "path": "conf/main.yaml"}]}}]}}],`
	for _, c := range []struct {
		container, spec string
		want            []string
	}{
		{`"envFrom": [{"prefix": "X_", "configMapRef": {"name": "web"}}]`, "", []string{"X_A = 1"}},
		{envFromWeb + `, "env": [{"name": "A", "value": "9"}]`, "", []string{"overrides A.", "B = 2", "!A = "}},
		{`"envFrom": [{"configMapRef": {"name": "web"}}, {"configMapRef": {"name": "other"}}]`, "", []string{"overrides B."}},
		{`"envFrom": [{"configMapRef": {"name": "other"}}, {"configMapRef": {"name": "web"}}]`, "", []string{"B = 2"}},
		{`"envFrom": [{"configMapRef": {"name": "web"}}, {"secretRef": {"name": "closed"}}]`, "", []string{"may override"}},
		{`"env": [{"name": "X", "valueFrom": {"configMapKeyRef": {"name": "web", "key": "B"}}}]`, "", []string{"X = 2", "!A = "}},
		{`"volumeMounts": [{"name": "v", "mountPath": "/etc"}]`, volume, []string{"gets /etc", `logo = "two\nlines"`}},
		{`"volumeMounts": [{"name": "v", "mountPath": "/a", "subPath": "app.yaml"}]`, volume, []string{"app.yaml:pool = 8", "!logo"}},
		{`"volumeMounts": [{"name": "v", "mountPath": "/etc"}]`, items, []string{"conf/main.yaml:pool = 8", "!logo"}},
		{`"envFrom": [{"secretRef": {"name": "web"}}]`, "", []string{"error: ", "no variable or file from a ConfigExport"}},
	} {
		f.save("pod/web-1", podJSON("web-1", c.container, c.spec))
		f.expect("pod/web-1", c.want...)
	}
}

func TestExplainGroupsPodsOfWorkload(t *testing.T) {
	f := newService(t)
	f.write("raise it", "base/app.yaml", "db: {host: localhost, pool: 16}")
	f.roll(false)
	f.save("deployment/web", `{"metadata": {"namespace": "shop"}, "spec": {"selector": {"matchLabels": {"app": "web"}}}}`)
	f.expect("deploy/web", "error: ", "has no pods")

	const trial = "web-trial-0123abcd"
	f.save("configmap/"+trial, `{"data": {"DB_HOST": "db1", "DB_POOL": "16"}}`)
	pods := []string{
		podJSON("web-1", envFromWeb, ""), podJSON("web-2", envFromWeb, ""),
		strings.ReplaceAll(podJSON("web-canary-1", envFromWeb, ""), "web-h", "web-canary-h"),
		strings.NewReplacer(`"web"`, `"`+trial+`"`, "web-h", trial, `"labels": {`, `"labels": {"conclave.dev/trial": "web",`).
			Replace(podJSON("tried", envFromWeb, "")),
	}
	f.save("pods", `{"items": [`+strings.Join(pods, ",")+`]}`)
	f.expect("deployments.apps/web", "Pod tried", "the candidate release", "DB_POOL = 16", "2 pods: web-1, web-2\n",
		"NOT ARRIVED: release live-r8 is rolling out", "DB_POOL = 16   (still runs 2;", "DB_POOL = 2",
		"rollout withdraw shop live", "revert shop 8", "!undo", "!revert shop 5")
}

func TestExplainWayBack(t *testing.T) {
	f := newService(t)
	f.write("untried", "base/app.yaml", "db: {host: localhost, pool: 0}")
	f.expect("pod/web-1", "no rollout of channel live has it yet", "rollout undo", "revert shop 8", "revert shop 5")

	f.roll(false)
	_, err := f.admin.WithdrawRollout(t.Context(), "shop", "live", "it crashes", client.RolloutOptions{})
	must(t, err)
	f.expect("pod/web-1", "was withdrawn: it crashes", "revert shop 8", "!conclave rollout", "!revert shop 5")

	// A revert of only the last change would bring back the withdrawn value.
	last := f.write("another try", "base/app.yaml", "db: {host: localhost, pool: 1}")
	f.roll(true)
	f.deploy(layeredEnv, map[string]string{"DB_HOST": "db1", "DB_POOL": "1"})
	f.expect("pod/web-1", "to release live-r5", fmt.Sprint("revert shop ", last), "revert shop 8", "!revert shop 5")

	_, err = f.admin.UndoRollout(t.Context(), "shop", "live", client.RolloutOptions{})
	must(t, err)
	f.expect("pod/web-1", "the undone release", fmt.Sprint("revert shop ", last), "!conclave rollout")
}

func TestExplainRevertsNoChangesThatCancelOut(t *testing.T) {
	f := newService(t)
	f.write("mistake", "base/app.yaml", "db: {host: localhost, pool: 0}")
	f.write("its revert", "base/app.yaml", "db: {host: localhost, pool: 2}")
	last := f.write("crash", "base/app.yaml", "db: {host: localhost, pool: 1}")
	f.roll(false)
	f.expect("pod/web-1", fmt.Sprint("revert shop ", last),
		fmt.Sprint("!revert shop ", last-1), fmt.Sprint("!revert shop ", last-2))
}

func TestExplainAsksBeforeRevertingOtherKeys(t *testing.T) {
	f := newService(t)
	f.expect("pod/web-1", "revert shop 5 --yes")
	both := f.write("two services", "base/app.yaml", "db: {host: localhost, pool: 1}", "other/password", "new")
	f.roll(false)
	f.expect("pod/web-1", "other keys too", fmt.Sprintf("revert shop %d\n", both), "!--yes")
}

func TestExplainRevertsNothingForPinnedReader(t *testing.T) {
	f := newFixture(t)
	f.write("first", "app/mode", "a")
	f.write("second", "app/mode", "b")
	_, err := f.admin.MakeRelease(t.Context(), "shop", "v1", client.MakeReleaseOptions{Prefix: "app/"})
	must(t, err)
	f.write("third", "app/mode", "c")
	o := client.RenderOptions{Prefix: "app/", Format: "env", Reader: "web-1"}
	o.Release = "v1"
	d, err := f.admin.Render(t.Context(), "shop", o)
	must(t, err)
	_, err = f.admin.Report(t.Context(), "shop", o, client.Verdict{ETag: d.ETag, State: client.ReaderAccepted})
	must(t, err)
	f.expect("reader/web-1", "runs release v1", "--separator", "may be pinned", "MODE = b",
		"name an earlier one", "!revert")
}

func TestExplainOffersNoUndoThatMissesThePod(t *testing.T) {
	f := newService(t)
	f.write("another service", "base/other.yaml", "a: 1")
	f.roll(true)
	f.expect("pod/web-1", "revert shop 5", "!conclave rollout")
}

func TestExplainGoesBackOnlyFromTheNewestChange(t *testing.T) {
	f := newFixture(t)
	f.write("first", "a/one", "1", "b/two", "1")
	f.write("months ago", "a/one", "2")
	f.write("today", "b/two", "2")
	const export = `{"metadata": {"name": %q, "namespace": "shop"}, "spec": {"source": {"prefix": "%[1]s/"}}}`
	f.save("configexports.conclave.dev", `{"items": [`+fmt.Sprintf(export, "a")+","+fmt.Sprintf(export, "b")+"]}")
	f.save("configmap/a", `{"data": {"one": "2"}}`)
	f.save("configmap/b", `{"data": {"two": "2"}}`)
	f.save("pod/web-1", podJSON("web-1", `"envFrom": [{"configMapRef": {"name": "a"}}, {"configMapRef": {"name": "b"}}]`, ""))
	f.expect("pod/web-1", "restarts no pod", "today", "months ago", "revert shop 3", "!revert shop 2")
	f.expect("pod/web-1 one", "revert shop 2", "!revert shop 3")
}

func TestExplainOffersUndoWhileOldPodsRemain(t *testing.T) {
	f := newService(t)
	f.deploy(layeredEnv, map[string]string{"DB_HOST": "db1", "DB_POOL": "8"})
	f.expect("pod/web-1", "the previous release", "NOT ARRIVED: ConfigExport web says: All", "undo", "revert shop 5")
}

func TestRepairKeysOfConfigSet(t *testing.T) {
	f := newFixture(t)
	k := &kube{ctx: t.Context()}
	changeBy := func(reason string) []*change {
		return []*change{{By: "configset:shop/web", Reason: reason, Time: at(35)}}
	}
	check := func(changes []*change, want string) {
		t.Helper()
		if got := repairKeys(nil, k, changes); len(got) != 1 || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("repairKeys() = %v, want one step with %q", got, want)
		}
	}
	check(changeBy("commit 4f2a9c1 by Ann: Raise the pool"), "git revert --no-edit -m 1 4f2a9c1")
	check(changeBy("imported release r1 of platform/kafka"), "in that source")
	check(changeBy("main@4f2a9c1"), "manifest of ConfigSet shop/web")

	f.save("configsets.conclave.dev/web", `{"metadata": {"annotations": {"meta.helm.sh/release-name": "store"}}}`)
	check(changeBy(""), "helm history store -n shop")
	var records []string
	for i, status := range []string{"superseded", "failed", "superseded", "deployed"} {
		records = append(records, fmt.Sprintf(
			`{"metadata": {"creationTimestamp": "2027-01-05T10:00:%d0Z", "labels": {"version": "%[1]d", "status": %q}}}`,
			i+1, status))
	}
	f.save("secrets", `{"items": [`+strings.Join(records, ",")+`]}`)
	check(changeBy(""), "helm rollback store 1 -n shop")
	overwrite := &change{By: "configset:shop/web", Reason: writereason.Reverted, Time: at(15)}
	check(append(changeBy(""), overwrite), "helm rollback store 1 -n shop")
}

func TestExplainWithoutOrigin(t *testing.T) {
	f := newService(t)
	f.deploy(layeredEnv, map[string]string{"DB_HOST": "db1", "DB_POOL": "99"})
	f.expect("pod/web-1", "origin of the values is unknown", "edited by hand", "DB_POOL = 99\n", "!stable", "!conclave ")

	f.setAccess(`{"mode": "enforced"}`)
	f.anonymous = true
	f.expect("pod/web-1", "the store can't be read", "DB_POOL = 99\n", "error: ")
	f.save("configmap/web.err", `configmaps "web" is forbidden: User "ann" cannot get resource "configmaps" in the namespace "shop"`)
	f.expect("pod/web-1", "values are unknown", "needs a Role with get on configmaps", "error: ")
	f.expect("pod/wbe-1", "error: ", "check its name")
	f.expect("web-1", "error: ", "write pod/NAME")
}

func TestExplainNeedsOnlyReadOnTheLayers(t *testing.T) {
	f := newService(t)
	f.setAccess(`{"mode": "enforced", "rules": [{"who": ["anonymous"], "may": ["read"], "keys": ["base/", "prod/"]}]}`)
	f.anonymous = true
	f.expect("pod/web-1", "save connections", "rollout undo", "!unknown")
}

func TestExplainNeedsOnlyReadOnTheChannelsPrefix(t *testing.T) {
	f := newFixture(t)
	f.write("first", "app/web/mode", "fast")
	policy := client.ChannelPolicy{Prefix: "app/"}
	_, err := f.admin.SetChannel(t.Context(), "shop", "live", policy, client.ChannelWriteOptions{})
	must(t, err)
	_, err = f.admin.StartRollout(t.Context(), "shop", "live", client.StartOptions{})
	must(t, err)
	f.setAccess(`{"mode": "enforced", "rules": [{"who": ["anonymous"], "may": ["read"], "keys": ["app/"]}]}`)
	f.anonymous = true
	f.deploy(`"format": "Env", "source": {"channel": "live", "prefix": "app/web/"}`, map[string]string{"MODE": "fast"})
	f.expect("pod/web-1", "the stable release", "MODE = fast   (set by app/web/mode)")
	f.deploy(`"format": "Env", "source": {"channel": "live"}`, map[string]string{"WEB_MODE": "fast"})
	f.expect("pod/web-1 --prefix app/", "the stable release", "WEB_MODE = fast   (set by app/web/mode)")
}

func TestExplainPrunedHistory(t *testing.T) {
	for versions, want := range map[uint64]string{
		0: "revision 5 or earlier, and older history is pruned",
		3: "save connections\n    DB_POOL = 2   (was 8",
	} {
		f := newService(t)
		settings := client.Settings{HistoryAgeMillis: 1000, HistoryRevisions: 1, HistoryVersions: &versions}
		_, err := f.admin.PutSettings(t.Context(), settings, client.SettingsOptions{})
		must(t, err)
		for i := range 5 {
			f.write("later", "other", fmt.Sprint(i))
		}
		old := client.RenderOptions{ReadOptions: client.ReadOptions{Revision: 5}}
		if _, err := f.admin.Render(t.Context(), "shop", old); err == nil {
			t.Fatal("revision 5 is readable, want it pruned")
		}
		f.expect("pod/web-1", want, "rollout undo", "!was localhost", "!revert shop 1")
	}
}

func TestExplainEndsLongSearch(t *testing.T) {
	f := newFixture(t)
	f.write("first", "app/old", "1")
	for i := range stepsMax + 1 {
		f.write("count", "app/new", fmt.Sprint(i))
	}
	f.deploy(`"source": {"prefix": "app/"}`, map[string]string{"old": "1", "new": fmt.Sprint(stepsMax)})
	f.expect("pod/web-1", "count\n    new = 100   (was 99", "name the field\n    old = 1")
	f.expect("pod/web-1 old", "first\n    old = 1")
}

func TestExplainHidesSensitiveValues(t *testing.T) {
	f := newFixture(t)
	f.write("first", "base/password", "hunter1", "prod/password", "hunter2")
	f.write("rotate", "prod/password", "hunter3")
	f.write("rotate again", "prod/password", "hunter4")
	const source = `"source": {"prefix": "base/", "overlays": ["prod/"]}`
	check := func() {
		t.Helper()
		f.expect("pod/web-1", "rotate\n    password = (hidden)", "!hunter")
		f.expect("pod/web-1 --output json", `"hidden":true`, "!hunter")
		f.expect("pod/web-1 --reveal", "hunter4", "password = hunter3   (was hunter2; set by prod/password; overrides hunter1")
	}
	f.deploy(source+`, "target": "Secret"`, nil)
	f.save("secret/web", `{"data": {"password": "`+base64.StdEncoding.EncodeToString([]byte("hunter3"))+`"}}`)
	f.save("pod/web-1", podJSON("web-1", `"envFrom": [{"secretRef": {"name": "web"}}]`, ""))
	check()

	// A ConfigMap keeps its values when its keys become sensitive.
	f.deploy(source, map[string]string{"password": "hunter3"})
	f.setAccess(`{"sensitive": ["prod/"]}`)
	check()
}

func TestExplainReader(t *testing.T) {
	f := newService(t)
	o := client.RenderOptions{Channel: "live", Keys: client.Keys("app.yaml"), Reader: "web-1"}
	d, err := f.admin.Render(t.Context(), "shop", o)
	must(t, err)
	report := func(state client.ReaderState) {
		_, err := f.admin.Report(t.Context(), "shop", o, client.Verdict{ETag: d.ETag, State: state})
		must(t, err)
	}
	report(client.ReaderAccepted)
	f.expect("reader/web-1", "Reader web-1", "live-r5, the stable", "app.yaml:db.pool = 2   (was 8", "rollout undo")
	f.expect("reader/web-2", "error: ", "readers list")
	report(client.ReaderRejected)
	f.expect("reader/web-1", "values are unknown: it has rejected", "!db.pool")

	// The reader hasn't asked again since the next release.
	report(client.ReaderAccepted)
	f.write("raise it", "base/app.yaml", "db: {host: localhost, pool: 16}")
	f.roll(true)
	f.expect("reader/web-1", "live-r5, the previous", "NOT ARRIVED", "db.pool = 16   (still runs 2")
	report(client.ReaderAccepted)
	f.expect("reader/web-1", "values are unknown: it is applying", "!db.pool")

	o = client.RenderOptions{Prefix: "base/", Keys: client.Keys("app.yaml"), Reader: "plain"}
	d, err = f.admin.Render(t.Context(), "shop", o)
	must(t, err)
	report(client.ReaderAccepted)
	f.setAccess(`{"mode": "enforced", "rules": [{"who": ["anonymous"], "may": ["read"], "keys": ["base/"]}]}`)
	f.anonymous = true
	f.expect("reader/plain", "error: ", "pass their --prefix")
	f.expect("reader/plain --prefix base/", "db.pool = 16   (was 2", "revert shop 8")
}

// The row "explain what pods run" also applies the recipe's result.
func TestGitRecipeWritesMessageThatNamesCommit(t *testing.T) {
	tier.Program(t, "git", "Debian: git")
	page, err := os.ReadFile("../../../docs/use/git.md")
	must(t, err)
	recipe := regexp.MustCompile("(?s)```sh\n(mkdir -p deploy.*?)```").FindSubmatch(page)
	if recipe == nil {
		t.Fatal("the page lacks the recipe")
	}
	shell := exec.CommandContext(t.Context(), "sh", "-ec", `kubectl() { cat deploy/kustomization.yaml; }
		git() { command git -c user.name='Ann Lee' -c user.email=ann@example.com "$@"; }
		git init -q; mkdir config; touch config/a; git add .; git commit -qm "$1"; git log --format=%h
		touch other; git add .; git commit -qm 'Change no key'
		`+string(recipe[1]), "sh", "Say\t\"$(hi)\": "+strings.Repeat("long ", 100))
	shell.Dir = t.TempDir()
	out, err := shell.Output()
	must(t, err)
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	message := strings.TrimSpace(lines[len(lines)-1])
	want := "commit " + lines[0] + ` by Ann Lee: Say "$(hi)": long`
	if !strings.HasPrefix(message, want) || len(message) > 256 || writereason.Commit(message) != lines[0] {
		t.Errorf("the message is %q, want at most 256 bytes that start with %q", message, want)
	}
}

// BenchmarkExplainWorkload explains 200 pods with 2,000 fields, after 100 changes. The store runs in the same process.
func BenchmarkExplainWorkload(b *testing.B) {
	for _, shape := range []string{"file", "keys"} {
		b.Run(shape, func(b *testing.B) {
			f := newFixture(b)
			data, lines := map[string]string{}, make([]string, 2000)
			set := func(i int, value string) (key, text string) {
				name := fmt.Sprint("FIELD", i)
				data[name], lines[i] = value, name+": "+value
				if shape == "keys" {
					return "base/" + name, value
				}
				return "base/app.yaml", strings.Join(lines, "\n")
			}
			for i := range lines {
				if key, text := set(i, "first"); shape == "keys" || i == len(lines)-1 {
					f.write("first", key, text)
				}
			}
			f.roll(true)
			for i := range 100 {
				key, text := set(i, "second")
				f.write("second", key, text)
			}
			f.roll(true)
			specs := map[string]string{"file": layeredEnv, "keys": `"format": "Env", "source": {"channel": "live"}`}
			f.deploy(specs[shape], data)
			var pods []string
			for i := range 200 {
				pods = append(pods, podJSON(fmt.Sprint("web-", i), envFromWeb, ""))
			}
			f.save("deployment/web", "{}")
			f.save("pods", `{"items": [`+strings.Join(pods, ",")+`]}`)
			for b.Loop() {
				f.expect("deployment/web", "200 pods", "FIELD99 = second   (was first", "FIELD1999 = first")
			}
		})
	}
}
