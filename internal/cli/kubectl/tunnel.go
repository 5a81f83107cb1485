package kubectl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	opsPort = "8402"
	// forwardTimeout bounds the start of one kubectl port-forward.
	forwardTimeout = 30 * time.Second
	// nextPodDelay is how long Connect waits for one pod before it also tries the next.
	nextPodDelay = 2 * time.Second
	// restartDelay is the minimum time between the end of a port-forward and its restart.
	restartDelay = time.Second
)

// Tunnel dials members by their in-cluster names, so TLS verifies each member. It runs
// at most one kubectl port-forward per pod, started on demand and again after a failure.
type Tunnel struct {
	cluster            *Cluster
	pods               []string
	scheme, clientPort string
	ctx                context.Context
	stop               context.CancelFunc
	running            sync.WaitGroup

	// mu guards forwards, which holds each pod's latest port-forward.
	mu       sync.Mutex
	forwards map[string]*forward
}

// forward is one run of kubectl port-forward.
type forward struct {
	// local maps the pod's ports to loopback addresses. It is valid once the channel listening is closed.
	local     map[string]string
	listening chan struct{}
	// err and endTime are set once ended is closed.
	err     error
	endTime time.Time
	ended   chan struct{}
}

// Connect returns a tunnel as soon as one member is reachable. The tunnel lasts until ctx ends or Close is
// called.
func (c *Cluster) Connect(ctx context.Context) (*Tunnel, error) {
	t := &Tunnel{cluster: c, pods: c.pods(), scheme: "http", clientPort: "8400", forwards: map[string]*forward{}}
	if c.TLS {
		t.scheme, t.clientPort = "https", "8443"
	}
	t.ctx, t.stop = context.WithCancel(ctx)
	reachable, err := t.findReachablePod()
	if err != nil {
		t.Close()
		return nil, fmt.Errorf("reach the pods of RaftCluster %s/%s: %w", c.Namespace, c.Name, err)
	}
	// Rotate the list, so that the reachable pod comes first.
	t.pods = slices.Concat(t.pods[reachable:], t.pods[:reachable])
	return t, nil
}

// findReachablePod returns the index of the first pod whose port-forward listens. It tries one more pod after each
// failure, and after each nextPodDelay without a result. If all fail, it returns a missing permission, or else the
// first error. t.pods is never empty.
func (t *Tunnel) findReachablePod() (int, error) {
	type result struct {
		index int
		err   error
	}
	results := make(chan result, len(t.pods))
	var failure error
	var started, failed int
	for failed < len(t.pods) {
		if started < len(t.pods) {
			index := started
			f := t.forward(t.pods[index])
			t.running.Go(func() { results <- result{index: index, err: f.await(t.ctx)} })
			started++
		}
		select {
		case <-time.After(nextPodDelay):
		case r := <-results:
			if r.err == nil {
				return r.index, nil
			}
			failed++
			if failure == nil || errors.Is(r.err, ErrForbidden) {
				failure = r.err
			}
		}
	}
	return 0, failure
}

// Close ends all port-forwards and waits for them.
func (t *Tunnel) Close() {
	// The lock keeps forward from starting another process after the wait below has begun.
	t.mu.Lock()
	t.stop()
	t.mu.Unlock()
	t.running.Wait()
}

// Endpoints returns the URLs of the client ports, starting with a reachable one.
func (t *Tunnel) Endpoints() []string { return t.urls(t.clientPort) }

// Ops returns the URLs of the operations ports.
func (t *Tunnel) Ops() []string { return t.urls(opsPort) }

func (t *Tunnel) urls(port string) (urls []string) {
	for _, pod := range t.pods {
		urls = append(urls, fmt.Sprintf("%s://%s.%s-peers.%s.svc:%s",
			t.scheme, pod, t.cluster.Name, t.cluster.Namespace, port))
	}
	return urls
}

// DialContext connects to the host and port of one of Endpoints or Ops.
func (t *Tunnel) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if !slices.Contains(append(t.Endpoints(), t.Ops()...), t.scheme+"://"+address) {
		return nil, fmt.Errorf("%s is not a member of RaftCluster %s", address, t.cluster.Name)
	}
	pod, _, _ := strings.Cut(address, ".")
	_, port, _ := strings.Cut(address, ":")
	f := t.forward(pod)
	if err := f.await(ctx); err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	return new(net.Dialer).DialContext(ctx, network, f.local[port])
}

// forward returns the pod's port-forward, and starts one if needed.
func (t *Tunnel) forward(pod string) *forward {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Return a port-forward that has just ended too. Its error limits the rate of restarts.
	if f := t.forwards[pod]; f != nil && (!isClosed(f.ended) || time.Since(f.endTime) < restartDelay) {
		return f
	}
	f := &forward{local: map[string]string{}, listening: make(chan struct{}), ended: make(chan struct{})}
	f.err = t.ctx.Err()
	if f.err != nil {
		close(f.ended)
		return f
	}
	t.forwards[pod] = f
	t.running.Go(func() {
		f.err = cmp.Or(t.run(pod, f), errors.New("kubectl port-forward has ended"))
		f.endTime = time.Now()
		close(f.ended)
	})
	return f
}

var (
	// forwarding captures the local address and the pod's port in "Forwarding from 127.0.0.1:41234 -> 8400".
	forwarding = regexp.MustCompile(`Forwarding from (127\.0\.0\.1:\d+) -> (\d+)\r?\n`)
	// podGone matches kubectl's errors for a pod or node that is gone. Some versions keep listening after them,
	// and must be stopped.
	podGone = regexp.MustCompile(`error creating \w+ stream|failed to find sandbox|network namespace for sandbox`)
)

// run runs kubectl port-forward for a pod until it exits. It closes f.listening once both ports are forwarded.
func (t *Tunnel) run(pod string, f *forward) error {
	ctx, stop := context.WithCancelCause(t.ctx)
	defer stop(nil)
	startTimer := time.AfterFunc(forwardTimeout, func() {
		stop(fmt.Errorf("no connection to pod %s within %v", pod, forwardTimeout))
	})
	defer startTimer.Stop()
	config := t.cluster.config
	config.Stderr = &tailWriter{onWrite: func(text string) {
		if podGone.MatchString(text) {
			stop(fmt.Errorf("lost the connection to pod %s", pod))
		}
	}}
	stdout := &tailWriter{onWrite: func(text string) {
		if isClosed(f.listening) {
			return
		}
		for _, match := range forwarding.FindAllStringSubmatch(text, -1) {
			f.local[match[2]] = match[1]
		}
		if f.local[t.clientPort] != "" && f.local[opsPort] != "" {
			startTimer.Stop()
			close(f.listening)
		}
	}}
	return config.run(ctx, stdout, "port-forward", "--address=127.0.0.1", "pod/"+pod, ":"+t.clientPort, ":"+opsPort)
}

// await waits until the port-forward listens. It returns an error if the port-forward or ctx has ended.
func (f *forward) await(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-f.listening:
	case <-f.ended:
	}
	if isClosed(f.ended) {
		return f.err
	}
	return nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
