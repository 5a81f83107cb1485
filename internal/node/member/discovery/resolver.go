package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/system/clusterdns"
)

// PeersMax limits the records in one DNS response. The largest cluster has seven nodes, so a response with more
// than twice as many is from another service.
const PeersMax = 16

// Peer is one node that the service publishes.
type Peer struct {
	// Name is the node's name, the first label of its host name: cfg-0.
	Name string
	// Address is the peer's host:port, such as cfg-0.cfg-peers.prod.svc:8401. Callers must resolve it at each
	// dial.
	Address string
}

// Options configures a Resolver. Only Service is required.
type Options struct {
	// Service is the name of the headless service, as the nodes can resolve it:
	// cfg-peers.prod.svc.
	Service string
	// Name is this node's name, such as cfg-1. If it ends in a StatefulSet ordinal, Await(ctx, n) accepts only
	// the same name with the ordinals 0 to n-1. That excludes foreign pods, which the Service also publishes if
	// they have matching labels. By default, every published pod counts.
	Name string
	// PortName is the name of the port for peers in the service; default "peer".
	PortName string
	// DNS performs the lookups; default net.DefaultResolver.
	DNS *net.Resolver
	// ClusterDomain completes a Service name that ends in .svc; default clusterdns.Domain().
	ClusterDomain string
	// LookupTimeout limits one lookup, whatever number of name servers it asks;
	// default 5 s.
	LookupTimeout time.Duration
	// RetryMin and RetryMax bound Await's exponential backoff; defaults 200 ms and 5 s.
	RetryMin, RetryMax time.Duration
	// Progress, if set, is called by Await after each lookup that did not find
	// enough peers, in the goroutine of Await's caller.
	Progress func(Progress)
}

// Validate returns an error for the first invalid option.
func (o Options) Validate() error {
	switch {
	case o.Service == "":
		return errors.New("discovery: the name of the service is missing")
	case strings.Trim(o.Service, ".") != o.Service:
		return fmt.Errorf("discovery: service %q: want a name without a dot at either end", o.Service)
	case o.LookupTimeout < 0 || o.RetryMin < 0 || o.RetryMax < 0:
		return errors.New("discovery: a duration is negative")
	case o.withDefaults().RetryMin > o.withDefaults().RetryMax:
		return fmt.Errorf("discovery: the shortest retry delay, %v, is longer than the longest, %v",
			o.withDefaults().RetryMin, o.withDefaults().RetryMax)
	}
	return nil
}

func (o Options) withDefaults() Options {
	if o.PortName == "" {
		o.PortName = "peer"
	}
	if o.DNS == nil {
		o.DNS = net.DefaultResolver
	}
	if o.ClusterDomain == "" {
		o.ClusterDomain = clusterdns.Domain()
	}
	if o.LookupTimeout == 0 {
		o.LookupTimeout = 5 * time.Second
	}
	if o.RetryMin == 0 {
		o.RetryMin = 200 * time.Millisecond
	}
	if o.RetryMax == 0 {
		o.RetryMax = 5 * time.Second
	}
	return o
}

// A Resolver finds the peers of one service. It is safe for concurrent use.
type Resolver struct {
	options Options
}

// New returns a Resolver, or the error of Options.Validate.
func New(o Options) (*Resolver, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	return &Resolver{options: o.withDefaults()}, nil
}

// Peers performs one lookup, and returns the published peers, sorted by name and without duplicates. It fails if
// the response is empty, too large or inconsistent, or has an invalid record.
func (r *Resolver) Peers(ctx context.Context) ([]Peer, error) {
	ctx, cancel := context.WithTimeout(ctx, r.options.LookupTimeout)
	defer cancel()
	lookup := func(service string) ([]*net.SRV, error) {
		_, records, err := r.options.DNS.LookupSRV(ctx, r.options.PortName, "tcp", service)
		return records, err
	}
	records, err := clusterdns.Resolve(r.options.ClusterDomain, r.options.Service, lookup)
	if err != nil {
		return nil, fmt.Errorf("discovery: look up %s: %w", r.recordName(), err)
	}
	peers, err := r.parseRecords(records)
	if err != nil {
		return nil, fmt.Errorf("discovery: answer to %s: %w", r.recordName(), err)
	}
	return peers, nil
}

// recordName returns the type and name of the SRV record, for error messages.
func (r *Resolver) recordName() string {
	return fmt.Sprintf("SRV _%s._tcp.%s", r.options.PortName, r.options.Service)
}

// parseRecords validates the records of one response and converts them to peers.
func (r *Resolver) parseRecords(records []*net.SRV) ([]Peer, error) {
	if len(records) == 0 {
		return nil, errors.New("it has no records")
	}
	if len(records) > PeersMax {
		return nil, fmt.Errorf("it has %d records, and at most %d are allowed", len(records), PeersMax)
	}
	peers := make([]Peer, 0, len(records))
	for _, record := range records {
		peer, err := r.parseRecord(record)
		if err != nil {
			return nil, err
		}
		peers = append(peers, peer)
	}
	slices.SortFunc(peers, func(a, b Peer) int {
		return strings.Compare(a.Name+" "+a.Address, b.Name+" "+b.Address)
	})
	peers = slices.Compact(peers)
	for i := 1; i < len(peers); i++ {
		if peers[i].Name == peers[i-1].Name {
			return nil, fmt.Errorf("it gives %s two ports: %s and %s", peers[i].Name, peers[i-1].Address, peers[i].Address)
		}
	}
	return peers, nil
}

// parseRecord converts one record to a peer. The target must be a pod's name directly below the service, such as
// cfg-0.cfg-peers.prod.svc.cluster.local. Otherwise the address that is built from it wouldn't be a published
// one.
func (r *Resolver) parseRecord(record *net.SRV) (Peer, error) {
	target := strings.ToLower(strings.TrimSuffix(record.Target, "."))
	name, parent, _ := strings.Cut(target, ".")
	service := strings.ToLower(r.options.Service)
	isBelowService := parent == service || strings.HasPrefix(parent, service+".")
	if name == "" || !isBelowService {
		return Peer{}, fmt.Errorf("its target %q is not a name directly below %s", record.Target, r.options.Service)
	}
	if record.Port == 0 {
		return Peer{}, fmt.Errorf("it gives %s port 0", record.Target)
	}
	host := name + "." + r.options.Service
	return Peer{Name: name, Address: net.JoinHostPort(host, strconv.Itoa(int(record.Port)))}, nil
}
