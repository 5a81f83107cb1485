package peers

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/system/clusterdns"
	"github.com/conclave-dev/conclave/pkg/raft"
)

const (
	// fastLookupTimeout is how long a dial waits for DNS if it has a cached address. It is shorter than an
	// election timeout, and much longer than a lookup in a healthy network.
	fastLookupTimeout = 100 * time.Millisecond
	// cachedConnectTimeout limits the attempt to connect to a host's cached addresses.
	cachedConnectTimeout = 500 * time.Millisecond
	// lookupTimeout limits one DNS lookup. Retrying is better than waiting longer, because the next lookup may
	// reach another server.
	lookupTimeout = time.Second
	// refreshInterval is how often refresh looks for members whose addresses are missing or old.
	refreshInterval = 10 * time.Second
	// maxAddressAge is the age at which refresh looks a host up again. The node's status polls dial each member
	// once a minute, so those dials usually make this lookup unnecessary.
	maxAddressAge = 90 * time.Second
	// keepOpenInterval is how often keepOpen makes sure that all members are connected.
	keepOpenInterval = time.Second
)

// dialer opens connections to peers by host name.
//
// It resolves the name at each dial, because a recreated pod has a new IP address. But members must also reach
// each other while DNS is down: the leader's failed machine may have run a DNS server too, and before an
// election followers have no connections to each other except those from keepOpen. So the dialer caches
// addresses, refreshes them, and falls back on them. A cached address that now belongs to another pod is
// harmless, because each handshake checks the peer's identity.
type dialer struct {
	lookup  func(ctx context.Context, host string) ([]string, error)
	connect func(ctx context.Context, network, address string) (net.Conn, error)

	mu sync.Mutex
	// cache holds the last successful lookup of each host.
	cache map[string]lookupResult
}

// lookupResult is a successful DNS lookup.
type lookupResult struct {
	addresses []string
	at        time.Time
}

func newDialer() *dialer {
	return &dialer{
		lookup:  clusterdns.LookupHost,
		connect: new(net.Dialer).DialContext,
		cache:   make(map[string]lookupResult),
	}
}

// dial implements transport.Options.Dial. If DNS fails or is slow, it tries the host's cached addresses. If
// those fail too, it repeats the lookup until DNS responds or ctx ends.
func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if isIPAddress(host) {
		return d.connect(ctx, network, address)
	}
	if cached := d.cachedAddresses(host); cached != nil {
		resolved, err := d.resolve(ctx, host, fastLookupTimeout)
		if err == nil {
			return d.connectAny(ctx, network, resolved, port)
		}
		if conn, err := d.connectCached(ctx, network, cached, port); err == nil {
			return conn, nil
		}
		d.forget(host)
	}
	for {
		resolved, err := d.resolve(ctx, host, lookupTimeout)
		switch {
		case err == nil:
			return d.connectAny(ctx, network, resolved, port)
		case ctx.Err() != nil || !isTimeout(err):
			return nil, err
		}
	}
}

// connectCached tries cached addresses with a short timeout, because an unused IP address may drop packets
// instead of refusing the connection.
func (d *dialer) connectCached(ctx context.Context, network string, addresses []string, port string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, cachedConnectTimeout)
	defer cancel()
	return d.connectAny(ctx, network, addresses, port)
}

// connectAny connects to the first address that accepts. Each gets an equal share
// of the time left.
func (d *dialer) connectAny(ctx context.Context, network string, addresses []string, port string) (net.Conn, error) {
	var errs []error
	for i, address := range addresses {
		conn, err := d.connectWithin(ctx, network, net.JoinHostPort(address, port), len(addresses)-i)
		if err == nil {
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// connectWithin connects to one address. Its timeout is the remaining time divided by attempts.
func (d *dialer) connectWithin(ctx context.Context, network, address string, attempts int) (net.Conn, error) {
	if deadline, ok := ctx.Deadline(); ok && attempts > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/time.Duration(attempts))
		defer cancel()
	}
	return d.connect(ctx, network, address)
}

// cachedAddresses returns a host's cached addresses, or nil.
func (d *dialer) cachedAddresses(host string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cache[host].addresses
}

// needsRefresh reports whether a host's addresses are missing or older than maxAddressAge.
func (d *dialer) needsRefresh(host string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.cache[host].at) >= maxAddressAge
}

// forget drops a host's cached addresses.
func (d *dialer) forget(host string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.cache, host)
}

// resolve looks a host up once, and caches the addresses.
func (d *dialer) resolve(ctx context.Context, host string, timeout time.Duration) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	addresses, err := d.lookup(ctx, host)
	if err == nil && len(addresses) == 0 {
		err = &net.DNSError{Err: "it has no address", Name: host, IsNotFound: true}
	}
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cache[host] = lookupResult{addresses: addresses, at: time.Now()}
	return addresses, nil
}

// isIPAddress reports whether host is an IP address rather than a name.
func isIPAddress(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// isTimeout reports whether a lookup timed out.
func isTimeout(err error) bool {
	failure := (*net.DNSError)(nil)
	return (errors.As(err, &failure) && failure.IsTimeout) || errors.Is(err, context.DeadlineExceeded)
}

// refresh periodically resolves the peers' hosts, until ctx ends. A failed lookup keeps the cached addresses.
// Hosts of former peers are dropped.
func (d *dialer) refresh(ctx context.Context, peers func() []string) {
	for {
		delay := refreshInterval
		hosts := peers()
		if len(hosts) == 0 {
			delay = lookupTimeout // The node may not have joined a cluster yet.
		}
		for _, host := range hosts {
			if !d.needsRefresh(host) {
				continue
			}
			// A failure matters only to a dial, which reports it itself.
			_, _ = d.resolve(ctx, host, lookupTimeout)
		}
		d.forgetOthers(hosts)
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return
		}
	}
}

// forgetOthers drops all cached hosts except the given ones. The list is empty before the node joins a cluster,
// and then the cache stays unchanged.
func (d *dialer) forgetOthers(hosts []string) {
	if len(hosts) == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for host := range d.cache {
		if !slices.Contains(hosts, host) {
			delete(d.cache, host)
		}
	}
}

// keepOpen keeps connections to all other members open until ctx ends, so that followers can hold an election
// without dialing first.
func (n *Network) keepOpen(ctx context.Context) {
	for {
		if running := n.Replica.Load(); running != nil {
			var others []raft.MemberID
			for _, member := range running.Membership().Membership.Members {
				others = append(others, member.ID)
			}
			n.Transport.KeepOpen(others)
		}
		if !bounded.SleepAligned(ctx, keepOpenInterval) {
			return
		}
	}
}

// peerHosts returns the host names of the other members.
func (n *Network) peerHosts() []string {
	running := n.Replica.Load()
	if running == nil {
		return nil
	}
	var hosts []string
	for _, member := range running.Membership().Membership.Members {
		host, _, err := net.SplitHostPort(member.Address)
		if err == nil && member.ID != n.Self.ID && !isIPAddress(host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}
