package kube

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// argoFixture is a namespace that a real Argo CD fills from a git repository. Argo CD's servers run as
// processes beside the test, because the test Kubernetes can't pull their image.
type argoFixture struct {
	*webFixture
	// argo is Argo CD's own namespace.
	argo *fixture
	// dir holds the servers' files and logs, and repository is a git work tree in it.
	dir, repository string
	repositoryURL   string
}

// application is the part of an Application's status that the test reads.
type application struct {
	Sync struct {
		Status, Revision string
		ComparedTo       struct{ Source struct{ Plugin *struct{} } }
	}
	Health     struct{ Status string }
	Conditions []struct{ Type, Message string }
	Resources  []struct{ Kind, Name string }
	Operation  struct {
		Phase, Message string
		RetryCount     int
	} `json:"operationState"`
}

// startArgo starts git's daemon, Redis, the plugin's server, the repo server and the controller.
func (a *argoFixture) startArgo() {
	tier.Program(a.t, "argocd", "conda-forge: argocd-cli")
	tier.Program(a.t, "redis-server", "Debian or conda-forge: redis-server")
	tier.Program(a.t, "git", "Debian: git")
	// The path of the plugin's socket must be shorter than one below t.TempDir.
	dir, err := os.MkdirTemp("", "argo")
	a.must(err)
	a.t.Cleanup(func() { a.must(os.RemoveAll(dir)) })
	a.dir = dir

	a.argo.create()
	a.argo.ctl("apply", "--filename=testdata/argocd/types.yaml")
	a.argo.ctl("wait", "--for=condition=Established", "--filename=testdata/argocd/types.yaml")
	a.argo.ctl("apply", "--filename=testdata/argocd/settings.yaml")
	a.argo.ctl("patch", "configmap", "argocd-cm", "--patch-file=../../../config/argocd/health.yaml")

	git, redis, repo := a.freePort(), a.freePort(), a.freePort()
	a.repositoryURL = "git://127.0.0.1:" + git + "/shop"
	gitDaemon := filepath.Join(strings.TrimSpace(a.run(a.t, "git", "--exec-path")), "git-daemon")
	a.serveProgram("git", gitDaemon, "--listen=127.0.0.1", "--port="+git, "--base-path="+dir, "--export-all")
	a.serveProgram("redis", "redis-server", "--bind", "127.0.0.1", "--port", redis, "--save", "", "--dir", dir)
	a.serveProgram("argocd-cmp-server", "argocd", "--config-dir-path=../../../config/argocd")
	a.serveProgram("argocd-repo-server", "argocd", "--address=127.0.0.1", "--port="+repo, "--disable-tls",
		"--metrics-address=127.0.0.1", "--metrics-port="+a.freePort(), "--redis=127.0.0.1:"+redis)
	a.serveProgram("argocd-application-controller", "argocd", "--namespace="+a.argo.namespace,
		"--repo-server=127.0.0.1:"+repo, "--repo-server-plaintext", "--redis=127.0.0.1:"+redis,
		"--commit-server=127.0.0.1:"+a.freePort(), "--metrics-port="+a.freePort())

	a.repository = filepath.Join(dir, "shop")
	a.must(os.CopyFS(filepath.Join(a.repository, "chart"), os.DirFS("testdata/argocd/chart")))
	a.git("init", "--initial-branch=main")
}

func (a *argoFixture) freePort() string { return fmt.Sprint(harness.Ports(a.t, 1)) }

// serveProgram runs a server until the test ends, and prints the end of its log after a failure.
func (a *argoFixture) serveProgram(name, program string, args ...string) {
	bin, err := filepath.Abs("../../../bin")
	a.must(err)
	path := []string{bin, os.Getenv("PATH")}
	if helm := os.Getenv("HELM3"); helm != "" { // Argo CD 3.4 ships Helm 3.
		path = slices.Insert(path, 0, filepath.Dir(helm))
	}
	// Like the containers, the servers share only the folder of the plugin's socket.
	home := filepath.Join(a.dir, name)
	a.must(os.Mkdir(home, 0o700))
	log, err := os.Create(home + ".log")
	a.must(err)
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Env = append(os.Environ(), "PATH="+strings.Join(path, ":"), "HOME="+home, "TMPDIR="+home,
		"ARGOCD_BINARY_NAME="+name, "ARGOCD_FAKE_IN_CLUSTER=true", "ARGOCD_GPG_ENABLED=false",
		"ARGOCD_SSH_DATA_PATH="+home, "ARGOCD_TLS_DATA_PATH="+home, "ARGOCD_PLUGINSOCKFILEPATH="+a.dir)
	a.t.Cleanup(stop)
	a.must(cmd.Start())
	a.t.Cleanup(func() {
		stop()
		_ = cmd.Wait() // It reports the kill.
		_ = log.Close()
		if text, err := os.ReadFile(log.Name()); err == nil && a.t.Failed() {
			a.t.Logf("%s ends with:\n%s", name, text[max(0, len(text)-4000):])
		}
	})
}

func (a *argoFixture) git(args ...string) string {
	a.t.Helper()
	common := []string{"-C", a.repository, "-c", "user.name=test", "-c", "user.email=test@example.com"}
	return strings.TrimSpace(a.run(a.t, "git", append(common, args...)...))
}

// commitValues commits the chart's values.
func (a *argoFixture) commitValues(mode, tag, password string) {
	values := fmt.Sprintf("{mode: %s, tag: %s, password: %s}\n", mode, tag, password)
	a.must(os.WriteFile(filepath.Join(a.repository, "chart", "prod.yaml"), []byte(values), 0o600))
	a.git("add", ".")
	a.git("commit", "--message", values)
}

// refresh makes Argo CD fetch the repository, as a webhook would.
func (a *argoFixture) refresh() {
	a.argo.ctl("annotate", "application/web", "--overwrite", "argocd.argoproj.io/refresh=normal")
}

// manualApplications returns the Application of docs/use/argocd.md, with the plugin and after moving out.
// Only the names of the namespaces, the repository and the bake differ from the page.
func (a *argoFixture) manualApplications() (protected, plain string) {
	page, err := os.ReadFile("../../../docs/use/argocd.md")
	a.must(err)
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(blocks) != 2 {
		a.t.Fatalf("argocd.md has %d YAML blocks, want the Application and the source for moving out", len(blocks))
	}
	protected = blocks[0][1]
	plain = regexp.MustCompile(`(?m)^  source:\n(    .*\n)+`).ReplaceAllLiteralString(protected, blocks[1][1])
	names := []string{
		"namespace: argocd", "namespace: " + a.argo.namespace, "namespace: shop", "namespace: " + a.namespace,
		"https://git.example/shop.git", a.repositoryURL,
	}
	protected = a.edit(protected, "default/cfg", a.store+"/cfg", "string: 5m", "string: 15s")
	return a.edit(protected, names...), a.edit(plain, names...)
}

// awaitApplication polls the Application until done accepts it. It fails the test if Argo CD ever lists a copy
// among the application's resources, where it could prune the copy.
func (a *argoFixture) awaitApplication(what string, done func(application) bool) (app application) {
	a.t.Helper()
	began := time.Now()
	a.until(what, func() (bool, any) {
		app = application{}
		status := a.argo.ctl("get", "application/web", "--output=jsonpath={.status}")
		a.must(yaml.Unmarshal([]byte(status), &app))
		for _, resource := range app.Resources {
			if resource.Kind == "ConfigMap" && resource.Name != "web" {
				a.t.Fatalf("Argo CD manages ConfigMap %s, want only the chart's", resource.Name)
			}
		}
		return done(app), fmt.Sprintf("%+v", app)
	})
	a.t.Logf("%s after %.0f s: %+v", what, time.Since(began).Seconds(), app)
	return app
}
