package kube

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// readerScripts has a shell script for each kind of reader. Each prints its team's value.
var readerScripts = map[string]string{
	"curl": `while sleep 0.5; do curl -sS --max-time 6 -w ' HTTP %{http_code}\n' --cacert $CONCLAVE_CA ` +
		`-H "Authorization: Bearer $(cat $CONCLAVE_CLIENT_TOKEN_FILE)" $CONCLAVE_ENDPOINT/v1/kv/$TEAM/app/app.json; done`,
	"agent": `exec /conclave agent $TEAM --prefix=app/ --on-change=restart -- sh -c 'echo $APP_JSON; exec sleep 3600'`,
	"cache": `exec /cache $TEAM`,
	"python": `exec /usr/bin/python3 -u -c "import reader, time; ` +
		`reader.ConfigReader('$TEAM', 'live', 'app.json', print).start(); time.sleep(3600)"`,
}

// loadReaders gives the nodes the image conclave-readers:e2e.
func (s *suite) loadReaders(t *testing.T) {
	p := &fixture{suite: s, t: t}
	cache := filepath.Join(t.TempDir(), "cache")
	s.run(t, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", "-ldflags=-s -w", "-o", cache, "./testdata/cache")

	const python = "/usr/bin/python3"
	library := strings.TrimSpace(s.run(t, python, "-c", "import sysconfig; print(sysconfig.get_path('stdlib'))"))
	files := strings.Fields(s.run(t, "sh", "-ec", `. ../lib.sh; image_files sh curl cat sleep
		for file in $1 $(libraries_of $1 $2/lib-dynload/*.so); do echo $file=$file; done`, "sh", python, library))
	p.must(filepath.WalkDir(library, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".py") || strings.Contains(path, "/lib-dynload/") {
			files = append(files, path+"="+path)
		}
		return err
	}))
	files = append(files,
		cache+"=/cache", "../../../bin/conclave=/conclave", "../../../examples/reader.py=/reader.py")
	slices.Sort(files)
	s.run(t, "kube", append([]string{"image", "conclave-readers:e2e"}, slices.Compact(files)...)...)
}

// tenant is a team with its own Kubernetes namespace, whose store is in another.
type tenant struct {
	*fixture
	store *fixture
}

func (p *fixture) newTenant(name string) *tenant {
	team := &tenant{fixture: p.newFixture(p.t, name), store: p}
	team.create("apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: reader}")
	return team
}

// entry returns the team's entry of spec.store.namespaces.
func (n *tenant) entry() string {
	return fmt.Sprintf(`{name: %s, quota: 1Mi, sensitive: [db/], rules: [
    {who: ["serviceaccount:%[1]s/reader"], may: [read], keys: [app/]},
    {who: ["configsets:%[1]s"], may: [schemas], keys: [app/]}]}`, n.namespace)
}

// commit applies the team's ConfigSet with a value, and its ConfigChannel.
func (n *tenant) commit(value string) {
	n.t.Helper()
	const resource = "apiVersion: conclave.dev/v1\nkind: %s\nmetadata: {name: live}\n" +
		"spec: {cluster: {name: cfg, namespace: %s}, prefix: app/, %s}"
	n.create(
		fmt.Sprintf(resource, "ConfigSet", n.store.namespace, `data: {app.json: '{"value": "`+value+`"}'}`),
		fmt.Sprintf(resource, "ConfigChannel", n.store.namespace, `layers: [app/], steps: ["100%"], bake: 1s`))
}

// startReaders starts a pod for each kind of reader. A reader that exits stays down.
func (n *tenant) startReaders() {
	n.ctl("wait", "--for=condition=Ready", "--timeout=100s", "configset/live", "configchannel/live")
	var pods []string
	for name, script := range readerScripts {
		pods = append(pods, fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  serviceAccountName: reader
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: app
    image: conclave-readers:e2e
    command: [sh, -c, %q]
    env:
    - {name: TEAM, value: %s}
    - {name: CONCLAVE_ENDPOINT, value: "https://cfg.%s.svc:8443"}
    - {name: CONCLAVE_CA, value: /id/ca.crt}
    - {name: CONCLAVE_CLIENT_TOKEN_FILE, value: /id/token}
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: id, mountPath: /id}]
  volumes:
  - name: id
    projected:
      sources:
      - serviceAccountToken: {audience: cfg.%[4]s.svc, path: token}
      - configMap: {name: cfg-ca}`, name, script, n.namespace, n.store.namespace))
	}
	n.create(pods...)
}

// awaitReaders waits until all readers have printed a value, and checks that none was ever denied.
func (n *tenant) awaitReaders(value string) {
	n.t.Helper()
	for name := range readerScripts {
		log := n.awaitOutput(name, value)
		for _, failure := range []string{"HTTP 40", "forbidden", "unauthenticated"} {
			if strings.Contains(log, failure) {
				n.t.Errorf("the log of %s/%s has %q:\n%s", n.namespace, name, failure, log)
			}
		}
		phase := n.pod(n.t, n.namespace, name).Status.Phase
		if phase != corev1.PodRunning {
			n.t.Errorf("%s/%s is %s, want Running", n.namespace, name, phase)
		}
	}
}

func (n *tenant) token() string {
	return strings.TrimSpace(n.ctl("create", "token", "reader", "--audience=cfg."+n.store.namespace+".svc"))
}

func (n *tenant) keyPath() string { return "/v1/kv/" + n.namespace + "/app/app.json" }

// awaitStatus waits until a request gets a status.
func (p *fixture) awaitStatus(token, line, status string) {
	p.t.Helper()
	p.await(p.t, line+" to get "+status, fixtureTimeout, func(context.Context) (bool, any) {
		reply := p.request(0, token, line, "")
		return strings.HasPrefix(reply, status), reply
	})
}

// storeRevision returns the store's current revision.
func (p *fixture) storeRevision() (revision string) {
	p.t.Helper()
	p.await(p.t, "the store's revision", time.Minute, func(ctx context.Context) (bool, any) {
		reply, err := roundTrip(ctx, p.members[0], p.ca, p.adminToken, "GET /v1/usage", "")
		if err != nil {
			return false, err
		}
		defer reply.Body.Close()
		revision = reply.Header.Get("Conclave-Revision")
		return reply.StatusCode == 200 && revision != "", reply.Status
	})
	return revision
}
