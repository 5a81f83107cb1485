//go:build linux

package process

import (
	"fmt"
	"maps"
	"net"
	"net/http"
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

// These hooks go into the recipes' request handlers. With ?who, a worker answers with its process ID and pool size.
// It first blocks briefly, so that concurrent requests reach the other worker. ?exit and ?hang stand for requests
// that show a fault of the configuration. Each exit runs the language's exit hooks.
const (
	flaskHook = `
    import flask, os, signal, sys, time
    if "hang" in flask.request.args: time.sleep(600)
    if "exit" in flask.request.args:
        if "uwsgi" in sys.modules: sys.exit(1)
        signal.signal(signal.SIGALRM, lambda *_: sys.exit(1))  # Newer gunicorns catch an exit within a request.
        signal.alarm(1)
    if "who" in flask.request.args:
        time.sleep(0.1)
        return f"{os.getpid()} {app.config['SETTINGS']['pool-size']}"`
	asgiHook = `
    import os, sys, time
    if "hang" in request.query_params: time.sleep(600)
    if "exit" in request.query_params: asyncio.get_running_loop().call_soon(sys.exit, 1)
    if "who" in request.query_params:
        time.sleep(0.1)
        return PlainTextResponse(f"{os.getpid()} {app.state.settings['pool-size']}")`
	clusterHook = `
  if (request.url === '/?hang') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600_000);
  if (request.url === '/?exit') throw new Error('fault');
  if (request.url === '/?who' && reader.ready) return response.end(process.pid + ' ' + poolSize);`
	jvmHook = `
            var query = String.valueOf(exchange.getRequestURI().getQuery());
            if (query.equals("exit")) new Thread(() -> System.exit(1)).start();
            if (query.equals("who") && reader.isReady()) {
                respond(exchange, 200, ProcessHandle.current().pid() + " " + poolSize);
                return;
            }`
)

// workerCount is how many workers each server has in all its pods.
const workerCount = 2

// A workerServer is a real server that runs a recipe of examples/README.md.
type workerServer struct {
	name, debianPackage string
	// command is a line of the shell.
	command string
	pods    int
	// faults are the queries that break a worker.
	faults []string
	// recycles is set if requests make the server replace its workers.
	recycles bool
}

const (
	gunicorn = "gunicorn app:app --workers 2 --timeout 15 --bind $HOST:$PORT"
	uwsgi    = "uwsgi_python3 --ini uwsgi.ini --harakiri 10 --min-worker-lifetime 1 --http-socket $HOST:$PORT"
)

var workerServers = []workerServer{
	{"gunicorn", "gunicorn", gunicorn, 1, []string{"exit", "hang"}, false},
	{"gunicorn-preload", "gunicorn", gunicorn + " --preload", 1, []string{"exit", "hang"}, false},
	{"gunicorn-max-requests", "gunicorn", gunicorn + " --max-requests 20", 1, []string{"hang"}, true},
	{"uwsgi", "uwsgi-plugin-python3", uwsgi + " --max-requests 20", 1, []string{"exit", "hang"}, true},
	{"uwsgi-lazy-apps", "uwsgi-plugin-python3", uwsgi + " --lazy-apps", 1, []string{"exit"}, false},
	{"uvicorn", "uvicorn", "uvicorn asgi:app --workers 2 --host $HOST --port $PORT", 1, []string{"exit", "hang"}, false},
	{"node-cluster", "nodejs", "node cluster.mjs", 1, []string{"exit", "hang"}, false},
	{"jvm", "default-jdk-headless", "java -XX:TieredStopAtLevel=1 -cp . examples.ConfigServer",
		2, []string{"exit"}, false},
}

// recipe returns the code block of examples/README.md whose first line is a comment with a file's name.
func recipe(t *testing.T, file string) string {
	t.Helper()
	for block := range strings.SplitSeq(readExample(t, "README.md"), "```") {
		_, code, _ := strings.Cut(block, "\n")
		if strings.HasPrefix(code, "# "+file+"\n") || strings.HasPrefix(code, "// "+file+"\n") {
			return code
		}
	}
	t.Fatalf("examples/README.md has no block for %s", file)
	return ""
}

// buildRecipes returns a directory with the files of all servers.
func buildRecipes(t *testing.T) string {
	files := map[string]string{
		"app.py":            insertAfter(t, recipe(t, "app.py"), "def index():", flaskHook),
		"asgi.py":           insertAfter(t, recipe(t, "asgi.py"), "def index(request):", asgiHook),
		"server.mjs":        withHook(t, "server.mjs", "(request, response) => {", clusterHook),
		"ConfigServer.java": withHook(t, "ConfigServer.java", "exchange -> {", jvmHook),
	}
	for _, name := range []string{"gunicorn.conf.py", "wsgi.py", "uwsgi.ini", "cluster.mjs"} {
		files[name] = recipe(t, name)
	}
	return buildWithReaders(t, files)
}

// TestExampleWorkers checks that a rollout's verdict agrees with what the workers of real servers answer.
func TestExampleWorkers(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	dir := buildRecipes(t)
	setsid := tier.Program(t, "setsid", "Debian: util-linux")
	for _, server := range workerServers {
		t.Run(server.name, func(t *testing.T) {
			runInParallel(t)
			harness.ExternalProgram(t, "Debian: "+server.debianPackage, strings.Fields(server.command)[0], "--version")
			// A process group of its own lets the test kill a server with its workers.
			command := []string{setsid, "sh", "-c", `cd "$0" && exec ` + server.command, dir}
			programs := slices.Repeat([]exampleProgram{{server.name, command}}, server.pods)
			f := workerFixture{newExampleFixture(t, 1, programs)}
			f.silence = 25 * time.Second
			f.startPods()
			t.Cleanup(f.killPods)
			f.awaitWorkers(1)

			f.goodChange(2)
			f.rejectedChange(2)
			f.restartDuringBake(3, server.recycles)
			for i, fault := range server.faults {
				f.faultDuringBake(fault, 3, 4+i)
			}
		})
	}
}

type workerFixture struct{ *exampleFixture }

// workerClient opens a connection for each request, so that any worker may answer.
var workerClient = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// askWorker returns the process ID and pool size of one of a pod's workers.
func askWorker(pod *node, query string) (pid, size int, err error) {
	response, err := workerClient.Get("http://" + pod.http + "/?" + query)
	if err != nil {
		return 0, 0, err
	}
	defer response.Body.Close()
	_, err = fmt.Fscan(response.Body, &pid, &size)
	return pid, size, err
}

// askWorkers returns the pool sizes of the workers that answer, by process ID.
func (f workerFixture) askWorkers() map[int]int {
	sizes := map[int]int{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, pod := range slices.Repeat(f.pods, 2*workerCount) {
		requests.Go(func() {
			pid, size, err := askWorker(pod, "who")
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				sizes[pid] = size
			}
		})
		time.Sleep(20 * time.Millisecond) // An event loop would accept simultaneous connections together.
	}
	requests.Wait()
	return sizes
}

// compareSizes returns an error unless at least so many workers answered, and all have a pool size.
func compareSizes(sizes map[int]int, workers, want int) error {
	for pid, size := range sizes {
		if size != want {
			return fmt.Errorf("worker %d has the pool size %d, want %d", pid, size, want)
		}
	}
	if len(sizes) < workers {
		return fmt.Errorf("%d workers answered, want %d", len(sizes), workers)
	}
	return nil
}

// awaitWorkers waits until all workers serve a pool size.
func (f workerFixture) awaitWorkers(size int) {
	f.t.Helper()
	f.await("the workers' answers", func() error { return compareSizes(f.askWorkers(), workerCount, size) })
}

// checkWorkers is like awaitWorkers, but fails at the first answer with another pool size.
func (f workerFixture) checkWorkers(size int) {
	f.t.Helper()
	f.await("the workers' answers", func() error {
		sizes := f.askWorkers()
		mustSucceed(f.t, compareSizes(sizes, 0, size))
		return compareSizes(sizes, workerCount, size)
	})
}

func (f workerFixture) killPods() {
	for _, pod := range f.pods {
		running := pod.process()
		if running != nil {
			syscall.Kill(-running.PID(), syscall.SIGKILL)
			pod.wait()
		}
	}
}

func (f workerFixture) goodChange(size int) {
	f.setPolicy(time.Second, "1", "100%")
	f.startRollout(size, client.StartOptions{})
	f.awaitRollout(client.RolloutCompleted, "every step passed")
	f.checkWorkers(size)
}

func (f workerFixture) rejectedChange(stable int) {
	f.startRollout(0, client.StartOptions{})
	f.awaitRollout(client.RolloutWithdrawn, "rejected the candidate (check)")
	f.checkWorkers(stable)
}

// beginLastBake gives all workers a candidate, with a bake that outlasts the test.
func (f workerFixture) beginLastBake(size int) {
	f.setPolicy(time.Hour, "100%")
	f.startRollout(size, client.StartOptions{})
	f.awaitWorkers(size)
}

// restartDuringBake ends workers in every orderly way. A worker that failed to leave would withdraw the change.
func (f workerFixture) restartDuringBake(size int, recycles bool) {
	f.beginLastBake(size)
	if recycles {
		seen := map[int]int{}
		f.await("the server recycles its workers", func() error {
			maps.Copy(seen, f.askWorkers())
			return compareSizes(seen, 2*workerCount, size)
		})
	}
	f.pods[0].signal(syscall.SIGTERM)
	f.awaitExit(f.pods[0])
	f.pods[0].start()
	f.checkWorkers(size)
	f.setPolicy(time.Second, "100%")
	f.awaitRollout(client.RolloutCompleted, "every step passed")
	f.checkWorkers(size)
}

// faultDuringBake breaks one worker after it has accepted the candidate. The other worker stays healthy.
func (f workerFixture) faultDuringBake(fault string, stable, candidate int) {
	f.t.Log("fault:", fault)
	f.beginLastBake(candidate)
	askWorker(f.pods[0], fault)
	f.awaitRollout(client.RolloutWithdrawn, "was silent")
	f.await("the survivors' answers", func() error { return compareSizes(f.askWorkers(), 1, stable) })

	// Not every server replaces a broken worker, so restart the pods as the kubelet would.
	f.killPods()
	for _, pod := range f.pods {
		f.await("the workers release the port", func() error {
			listener, err := net.Listen("tcp", pod.http)
			if err != nil {
				return err
			}
			return listener.Close()
		})
		pod.start()
	}
	f.checkWorkers(stable)
}
