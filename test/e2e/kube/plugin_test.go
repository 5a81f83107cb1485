package kube

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

var pluginRows = []row{{name: "use kubectl conclave", tier: tier.Long, needs: aCluster, run: (*suite).usePlugin}}

// pluginUsers has one user with the minimal permissions for the plugin, and one with none.
const pluginUsers = `
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: limited}}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: outsider}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata: {name: conclave-user}
  rules:
  - {apiGroups: [""], resources: [pods/portforward], verbs: [get, create]}
  - {apiGroups: [""], resources: [pods], verbs: [get]}
  - {apiGroups: [conclave.dev], resources: [raftclusters], verbs: [get, list]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [cfg-ca], verbs: [get]}
  - {apiGroups: [""], resources: [serviceaccounts/token], resourceNames: [limited], verbs: [create]}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: conclave-user}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: conclave-user}
  subjects: [{kind: ServiceAccount, name: limited}]
`

func pluginArgs(line string) []string {
	return strings.Fields("conclave " + line + " -n " + testNamespace)
}

// plugin runs kubectl conclave, and checks its exit status and a part of its output.
func plugin(t *testing.T, line string, status int, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "kubectl", pluginArgs(line+" --timeout 1m")...)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), want) {
		t.Errorf("kubectl conclave %s: %v: %s\nwant status %d and %q", line, err, out, status, want)
	}
}

// startPlugin starts a long command. next returns a line of its output, or "" at the end.
func startPlugin(t *testing.T, line string) (next func() string, kill func()) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*commandTimeout)
	cmd := exec.CommandContext(ctx, "kubectl", pluginArgs(line)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	t.Cleanup(func() { cancel(); _ = cmd.Wait() })
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	return func() string { lines.Scan(); return lines.Text() }, cancel
}

// kubeconfigOf returns the flag that makes kubectl act as a ServiceAccount.
func (s *suite) kubeconfigOf(t *testing.T, account string) string {
	config, err := clientcmd.Load([]byte(s.run(t, "kubectl", "config", "view", "--minify", "--flatten")))
	if err != nil {
		t.Fatal(err)
	}
	token := strings.TrimSpace(s.kubectl(t, "create", "token", account))
	config.AuthInfos[config.Contexts[config.CurrentContext].AuthInfo] = &clientcmdapi.AuthInfo{Token: token}
	file := filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*config, file); err != nil {
		t.Fatal(err)
	}
	return " --kubeconfig=" + file
}

func (s *suite) usePlugin(t *testing.T) {
	dir := t.TempDir()
	binary, _ := filepath.Abs("../../../bin/conclave")
	if err := os.Symlink(binary, filepath.Join(dir, "kubectl-conclave")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	if err := s.apply(t, pluginUsers); err != nil {
		t.Fatal(err)
	}
	who := "serviceaccount:" + testNamespace + "/limited"
	rules := `{"mode": "enforced", "rules": [{"who": ["` + who + `"], "may": ["read", "write"], "keys": ["db/"]}]}`
	if _, err := s.try(t.Context(), rules, "kubectl", pluginArgs("access set plugin -")...); err != nil {
		t.Fatal(err)
	}
	defer plugin(t, "access mode plugin open", 0, "") // other rows change the store's settings anonymously
	plugin(t, "whoami", 0, "admin")
	plugin(t, "members list --cluster cfg", 0, "leader")
	plugin(t, "backup save "+dir+"/", 0, "")
	plugin(t, "backup verify "+dir+"/", 0, "")

	limited := s.kubeconfigOf(t, "limited")
	account := limited + " --service-account limited"
	plugin(t, "put plugin db/url --value 1"+account, 0, "")
	plugin(t, "history plugin db/url --authors"+account, 0, who)
	plugin(t, "get plugin other"+account, 7, "forbidden")
	plugin(t, "get plugin db/url"+limited, 7, `get on secrets "cfg-admin"`)
	plugin(t, "members list"+limited, 7, `get on secrets "cfg-admin"`)
	plugin(t, "whoami --service-account outsider"+limited, 7, "create on serviceaccounts/token")
	plugin(t, "status"+s.kubeconfigOf(t, "outsider"), 7, "list on raftclusters")

	s.restartUnderPlugin(t, account, who)
	s.await(t, "the port-forwards of killed commands to end", commandTimeout, func(ctx context.Context) (bool, any) {
		processes, err := s.try(ctx, "", "ps", "-Aww", "-o", "args")
		return err == nil && !strings.Contains(processes, limited), err
	})
	s.kubectl(t, "patch", "role", "conclave-user", "--type=json", `--patch=[{"op": "remove", "path": "/rules/0"}]`)
	plugin(t, "status"+limited, 7, "on pods/portforward")
}

// restartUnderPlugin replaces the pod that a watch and the console use first.
func (s *suite) restartUnderPlugin(t *testing.T, account, who string) {
	event, stopWatch := startPlugin(t, "watch plugin --prefix db/ --initial --authors"+account)
	defer stopWatch()
	address, stopConsole := startPlugin(t, "console --print-url"+account)
	defer stopConsole()
	base, token, _ := strings.Cut(address(), "/console/#token=")
	if first, second := event(), event(); !strings.HasSuffix(second, " sync") {
		t.Fatalf("the watch began with %q and %q", first, second)
	}
	before := s.podUIDs(t)["cfg-0"]
	s.kubectl(t, "delete", "pod", "cfg-0")
	plugin(t, "put plugin db/url --value 2", 0, "")
	if got := event(); !strings.HasSuffix(got, " put admin db/url") {
		t.Errorf("after the restart, the watch printed %q", got)
	}
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, base+"/v1/whoami", nil)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), who) {
		t.Errorf("after the restart, the console got %s", body)
	}
	s.awaitOtherPod(t, "cfg-0", before)
	s.awaitSize(t, 3)
}
