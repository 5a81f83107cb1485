//go:build linux

package process

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// These commands read the file FILE once, with the further parameters in QUERY, and print its pool size.
const (
	pythonCommand = `import os
from reader import ConfigReader
reader = ConfigReader("pay", "live", os.environ["FILE"], print, query=os.getenv("QUERY", ""))
print("read", reader.read_once()["pool-size"])`
	nodeCommand = `import { ConfigReader } from './reader.mjs';
const { FILE, QUERY } = process.env;
const config = await new ConfigReader('pay', 'live', FILE, console.log, { query: QUERY }).readOnce();
console.log('read', config['pool-size']);`
	javaCommand = `package examples;
class ConfigServer {
    public static void main(String[] args) throws Exception {
        var query = System.getenv().getOrDefault("QUERY", "");
        var reader = new ConfigReader("pay", "live", System.getenv("FILE"), System.out::println, query);
        System.out.println("read " + reader.readOnce().getProperty("pool-size"));
    }
}`
)

// runCommands runs each program to its end, and checks its success and its output.
func (f *exampleFixture) runCommands(succeeds bool, output string) {
	f.t.Helper()
	for _, pod := range f.startPods() {
		err := f.awaitExit(pod)
		if (err == nil) != succeeds || countLogged(pod, output) == 0 {
			f.t.Errorf("%s printed %q and ended with %v, want %q", pod.name, pod.logSince(0), err, output)
		}
	}
}

// awaitReaders waits until the leader lists exactly so many readers in a state.
func (f *exampleFixture) awaitReaders(state client.ReaderState, want int) {
	f.t.Helper()
	f.await("the readers' reports", func() error {
		page, err := f.admin.Readers(f.t.Context(), "pay", client.ReadersOptions{Channel: "live"})
		if err != nil {
			return err
		}
		inState := slices.DeleteFunc(page.Readers, func(r client.Reader) bool { return r.State != state })
		if len(inState) != want {
			return fmt.Errorf("%d readers are %s, want %d", len(inState), state, want)
		}
		return nil
	})
}

func TestExampleReadOnceBesideAServer(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	python, _, _ := interpreters(t)
	f := newExampleFixture(t, 1, []exampleProgram{{"python", append(python, examplesDir+"server.py")}})
	server := f.startPods()[0]
	f.programs = buildApps(t, pythonCommand, nodeCommand, javaCommand)
	f.awaitAccepted(1)
	f.setPolicy(time.Hour, "100%")
	f.startRollout(2, client.StartOptions{})
	f.awaitAccepted(2)

	f.env = []string{"FILE=app.yaml", "POD_NAME=" + server.name}
	f.runCommands(true, "read 1\n")
	f.setPolicy(time.Second, "100%")
	f.awaitRollout(client.RolloutCompleted, "every step passed")

	f.env = []string{"FILE=missing.yaml"}
	f.runCommands(false, "status 404")
	closed := harness.Address(t)
	f.env = []string{"FILE=app.yaml", "CONCLAVE_ENDPOINT=http://" + closed}
	f.runCommands(false, closed)
}

func TestExampleReadersTakeOptionalNames(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	f := newExampleFixture(t, 1, buildApps(t, pythonCommand, nodeCommand, javaCommand))
	const unusual = "eu/café 100%+.yaml" // Each reader must encode it for the header.
	query := "QUERY=" + url.Values{"key": {"local.yaml", unusual}}.Encode()
	for _, c := range []struct {
		optional, output string
		succeeds         bool
	}{
		{"", "status 404", false},
		{"local.yaml", "status 404", false},
		{"local.yaml, " + unusual, "read 1\n", true},
		{"*", "is in no layer", true},
	} {
		t.Logf("CONCLAVE_OPTIONAL=%s", c.optional)
		// Java decodes its environment by the locale.
		f.env = []string{"FILE=app.yaml", query, "CONCLAVE_OPTIONAL=" + c.optional, "LC_ALL=C.UTF-8"}
		f.runCommands(c.succeeds, c.output)
	}
}

func TestExampleReadOnceGetsPastSilentMember(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	f := newExampleFixture(t, 1, buildApps(t, pythonCommand, nodeCommand, javaCommand))
	f.env = []string{"FILE=app.yaml"}
	// The first request of each language gets no response. Their default headers tell the languages apart.
	var seen sync.Map
	f.startProxy("http", func(w http.ResponseWriter, r *http.Request, member http.Handler) {
		_, isRetry := seen.LoadOrStore(r.UserAgent()+r.Header.Get("Accept-Encoding"), true)
		if isRetry {
			member.ServeHTTP(w, r)
			return
		}
		<-r.Context().Done()
	})
	f.runCommands(true, "read 1\n")
}

// newRecipeFixture writes files beside reader.py and live.py, and starts a line of the shell there as a pod.
func newRecipeFixture(t *testing.T, dir string, files map[string]string, command string) workerFixture {
	files["reader.py"] = readExample(t, "reader.py")
	files["live.py"] = recipe(t, "live.py")
	for name, text := range files {
		mustSucceed(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	f := workerFixture{newExampleFixture(t, 1, shellProgram(t, dir, command))}
	f.silence = 25 * time.Second
	f.startPods()
	t.Cleanup(f.killPods)
	return f
}

func shellProgram(t *testing.T, dir, command string) []exampleProgram {
	setsid := tier.Program(t, "setsid", "Debian: util-linux")
	return []exampleProgram{{"python", []string{setsid, "sh", "-c", `cd "$0" && exec ` + command, dir}}}
}

const djangoURLs = `import os, time, live
from django.http import HttpResponse
from django.urls import path
print("loaded with", live.settings()["pool-size"])
def who(request):
    time.sleep(0.1)
    return HttpResponse(f"{os.getpid()} {live.settings()['pool-size']}")
urlpatterns = [path("", who)]`

func TestExampleDjango(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	tier.Program(t, "gunicorn", "Debian: gunicorn")
	python := harness.ExternalProgram(t, "Debian: python3-django", "/usr/bin/python3", "-c", "import django")
	dir := t.TempDir()
	runBuild(t, python, "-m", "django", "startproject", "mysite", dir)
	settings, err := os.ReadFile(dir + "/mysite/settings.py")
	mustSucceed(t, err)
	f := newRecipeFixture(t, dir, map[string]string{
		"gunicorn.conf.py":   strings.Replace(recipe(t, "gunicorn.conf.py"), "from app ", "from live ", 1),
		"mysite/settings.py": string(settings) + "ALLOWED_HOSTS = ['*']",
		"mysite/urls.py":     djangoURLs,
	}, "gunicorn mysite.wsgi --workers 2 --bind $HOST:$PORT")
	f.awaitWorkers(1)
	f.beginLastBake(2)

	f.programs = shellProgram(t, dir, python+" manage.py migrate")
	f.env = []string{"POD_NAME=" + f.pods[0].name}
	f.runCommands(true, "loaded with 1\n")
	f.setPolicy(time.Second, "100%")
	f.awaitRollout(client.RolloutCompleted, "every step passed")
}

// celeryFeeder queues the text of the file "task" beside DATABASE. Celery's memory broker needs it to run in the
// worker's main process.
const celeryFeeder = `
import os, pathlib, sys, threading, time
@app.task(time_limit=5)
def run(code): exec(code)
def feed():
    task = pathlib.Path(os.environ["DATABASE"]).with_name("task")
    while True:
        time.sleep(0.1)
        if task.exists(): run.delay(task.rename(task.with_name("taken")).read_text())
@signals.worker_ready.connect
def start_feeder(**_): threading.Thread(target=feed, daemon=True).start()`

func TestExampleCelery(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	python := harness.ExternalProgram(t, "Debian: python3-celery", "/usr/bin/python3", "-c", "import celery")
	f := newRecipeFixture(t, t.TempDir(), map[string]string{"jobs.py": recipe(t, "jobs.py") + celeryFeeder},
		python+" -m celery -A jobs --broker memory:// worker -c 2 --max-tasks-per-child 1 --without-mingle")
	beginLastBake := func(size int) {
		f.awaitReaders(client.ReaderAccepted, workerCount)
		f.setPolicy(time.Hour, "100%")
		f.startRollout(size, client.StartOptions{})
		f.await("both processes accept the candidate", func() error {
			channel, err := f.admin.Channel(t.Context(), "pay", "live", client.ChannelOptions{})
			if err != nil {
				return err
			}
			if progress := channel.Rollout.Progress; progress == nil || progress.Accepted != workerCount {
				return fmt.Errorf("the progress is %+v", progress)
			}
			return nil
		})
	}

	// A recycled process and a warm shutdown are orderly ends.
	beginLastBake(2)
	f.project("task", "print(f'size {pool_size()}')")
	f.awaitLogged(f.pods, "size 2", 1)
	f.awaitReaders(client.ReaderLeaving, 1)
	f.awaitReaders(client.ReaderAccepted, workerCount)
	f.pods[0].signal(syscall.SIGTERM)
	f.awaitExit(f.pods[0])
	f.pods[0].start()
	f.setPolicy(time.Second, "100%")
	f.awaitRollout(client.RolloutCompleted, "every step passed")

	for i, fault := range []string{"time.sleep(600)", "os.kill(os.getpid(), 15)"} {
		beginLastBake(3 + i)
		f.project("task", fault)
		f.awaitRollout(client.RolloutWithdrawn, "was silent")
	}
}

const uwsgiHooks = `
import os, uwsgi, uwsgidecorators
@uwsgidecorators.postfork
def connect():
    if uwsgi.worker_id(): os.write(2, f"connected with {app.config['SETTINGS']['pool-size']}\n".encode())
uwsgi.atexit = lambda: uwsgi.worker_id() and os.write(2, b"closed the pool\n")`

func TestExampleUWSGIKeepsApplicationHooks(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	tier.Program(t, "uwsgi_python3", "Debian: uwsgi-plugin-python3")
	harness.ExternalProgram(t, "Debian: python3-uwsgidecorators",
		"/usr/bin/python3", "-c", "import importlib.util; assert importlib.util.find_spec('uwsgidecorators')")
	f := newRecipeFixture(t, t.TempDir(), map[string]string{
		"app.py":    recipe(t, "app.py") + uwsgiHooks,
		"wsgi.py":   recipe(t, "wsgi.py"),
		"uwsgi.ini": recipe(t, "uwsgi.ini"),
	}, uwsgi)
	f.awaitLogged(f.pods, "connected with 1", workerCount)
	f.awaitReaders(client.ReaderAccepted, workerCount)
	f.awaitServing(f.pods, 1)
	f.pods[0].signal(syscall.SIGTERM)
	f.awaitExit(f.pods[0])
	f.checkLogged(f.pods, "closed the pool", workerCount)
	f.awaitReaders(client.ReaderLeaving, workerCount)
}
