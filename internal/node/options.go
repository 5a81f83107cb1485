package node

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/discovery"
	"github.com/conclave-dev/conclave/internal/node/member/memory"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/internal/node/ops/settings"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// InitialState says whether a node may help to form a cluster.
type InitialState string

const (
	// InitialNew: the node looks for its peers and forms a cluster with them.
	InitialNew InitialState = "new"
	// InitialExisting: the cluster exists. A node without data waits to be
	// added to it and never forms one.
	InitialExisting InitialState = "existing"
)

// Options configures a node. The zero value of a field selects its default.
type Options struct {
	// Name is the node's name, unique in its cluster. Required.
	Name string
	// DataDir is the data directory. It is created if it doesn't exist. Required.
	DataDir string
	// EncryptionKeyFile holds the keys that encrypt the data directory: see package
	// diskkey. The node reads it again every second. Empty: no encryption.
	EncryptionKeyFile string

	// ClusterID is the cluster's identity. Default: derived from ClusterName and
	// the names of the initial peers. It is fixed when the data directory is
	// formatted; a later start with another one fails.
	ClusterID string
	// ClusterName tells apart clusters whose nodes have the same names. Default
	// "conclave".
	ClusterName string
	// InitialState defaults to InitialNew. It matters only while the data
	// directory holds no log.
	InitialState InitialState
	// InitialPeers names all nodes that form the cluster, this one included,
	// with the address at which each one's Peer listener is reached. Either
	// this or DiscoveryService is required, unless the cluster exists and both
	// ClusterID and Address are given.
	InitialPeers []cluster.Peer
	// DiscoveryService is the name of a headless Service whose SRV records list the nodes.
	DiscoveryService string
	// InitialMembers is the number of discovered nodes that form the cluster.
	InitialMembers int

	// RecoverFrom is the ID of a lost cluster that ClusterID replaces. Nodes with data of the lost cluster
	// refuse to start, except for RecoverMember. Nodes with other data start as usual.
	RecoverFrom string
	// RecoverMember names the node whose data becomes the new cluster's. It runs Recover before it starts.
	RecoverMember string

	// Address is the host:port at which other nodes reach this node's Peer listener. Default: this node's entry
	// in InitialPeers, or Name.DiscoveryService with the port of Peer.
	Address string

	// HTTP, Peer and Ops are the addresses to listen at, host:port. Defaults
	// ":8400", ":8401" and ":8402". With ClientTLS, HTTP may be Off.
	HTTP string
	Peer string
	Ops  string
	// HTTPS is the listen address for clients that use TLS. It requires ClientTLS, and then defaults to ":8443".
	HTTPS string
	// PeerTLS, ClientTLS and OpsTLS each enable TLS on one port, unless empty. They are directories with
	// tls.crt, tls.key and ca.crt (see package pki), which are reloaded when they change. {name} in a path
	// stands for the node's name.
	//   - With PeerTLS, peers authenticate each other by certificates that name the cluster and the node.
	//   - With ClientTLS, the node serves HTTPS in addition to HTTP.
	//   - With OpsTLS, the operations port serves only HTTPS, and accepts client certificates as credentials.
	PeerTLS   string
	ClientTLS string
	OpsTLS    string
	// Insecure lets a new cluster listen beyond loopback without TLS, and ends the warnings about that.
	Insecure bool
	// ServerTLS is a directory with a second certificate for the HTTPS port. A client gets it if it asks
	// for a name that the certificate covers, except localhost and names whose first label is Name.
	ServerTLS string
	// Hosts lists the host names that clients may use, in addition to IP addresses and localhost. A trailing
	// ".*" matches any suffix. Default: this host's name.
	Hosts []string

	// AdminTokenFile and OperatorTokenFile hold the bearer tokens for the admin
	// endpoints. Without any, those endpoints admit only client certificates.
	AdminTokenFile    string
	OperatorTokenFile string
	// BackupTokenFile and RestoreTokenFile hold tokens that are valid only for the backup route and the restore
	// route, respectively. Either file may be missing.
	BackupTokenFile  string
	RestoreTokenFile string
	// RestoreMember names the node that waits for a backup while its log is empty.
	RestoreMember string
	// HoldReaders blocks reads after a restore, so that ConfigSets can first replace the backup's old values. It
	// is the longest duration of that block, counted from when the node starts to serve. Admins and ConfigSets
	// are exempt, and an admin request ends the block sooner. Default 0.
	HoldReaders time.Duration

	// IdentityFile holds an admin.IdentityFile. It may be missing.
	IdentityFile string
	// PlaintextTokens says whether enforced mode accepts tokens without TLS: "allowed" or "refused". Default:
	// the value in IdentityFile, or else refused if the node serves HTTPS.
	PlaintextTokens string
	// InitialAccessMode is the minimum access mode until the store has its own minimumMode. Without it, a new
	// store is enforced if a client port listens beyond loopback.
	InitialAccessMode access.Mode
	// Audit receives the audit log. Nil discards it.
	Audit io.Writer
	// DroppedLogLines returns the number of lines that the output of Logger has dropped. It may be nil.
	DroppedLogLines func() uint64
	// NoConsole turns the web console off.
	NoConsole bool
	// Playground lets the console's tour run simulations.
	Playground bool

	// ElectionTimeoutMin and ElectionTimeoutMax bound the random election
	// timeout; HeartbeatInterval is at most half of the former. All are
	// multiples of 10 ms. Defaults 150 ms, 300 ms and 50 ms.
	ElectionTimeoutMin time.Duration
	ElectionTimeoutMax time.Duration
	HeartbeatInterval  time.Duration
	// SnapshotEntries is the number of new log entries that triggers a snapshot. Default 50000.
	SnapshotEntries int
	// DrainPeriod is how long a stopping node keeps serving while it reports not ready, so that load balancers
	// can take it out of rotation. Default 0.
	DrainPeriod time.Duration
	// Linger, if set, runs during a requested stop, after the node's last request. The node
	// keeps its vote until Linger returns.
	Linger func()

	// MemoryLimit is the memory that the node may use, in bytes. 0 means no limit.
	MemoryLimit int64
	// MemoryGuard watches the heap of the process. It is nil without a limit, and
	// when several nodes share a process.
	MemoryGuard *memory.Guard

	// Version is the program's version, shown in the status.
	Version string
	// commandOf returns the command to apply for an entry. Only tests set it, to make the state diverge from the
	// log.
	commandOf func(*raft.Entry) []byte
	// maxFeatureLevel replaces config.FeatureLevel, and statusPollInterval replaces
	// cluster.PollInterval. Only tests set them.
	maxFeatureLevel    uint64
	statusPollInterval time.Duration
	// hashPeriod and checksumPeriod replace the defaults of those names. Only tests set them.
	hashPeriod     time.Duration
	checksumPeriod time.Duration
	// onState receives the node's state at the start. Only tests set it, to corrupt memory.
	onState func(*config.State)

	// Logger receives the node's log messages. Default slog.Default().
	Logger *slog.Logger
}

// Off, as the value of Options.HTTP, disables that listener.
const Off = "off"

func (o Options) withDefaults() Options {
	o.ClusterName = cmp.Or(o.ClusterName, "conclave")
	o.InitialState = cmp.Or(o.InitialState, InitialNew)
	o.HTTP = cmp.Or(o.HTTP, ":8400")
	o.Peer = cmp.Or(o.Peer, ":8401")
	o.Ops = cmp.Or(o.Ops, ":8402")
	if o.ClientTLS != "" {
		o.HTTPS = cmp.Or(o.HTTPS, ":8443")
	}
	o.ElectionTimeoutMin = cmp.Or(o.ElectionTimeoutMin, 150*time.Millisecond)
	o.ElectionTimeoutMax = cmp.Or(o.ElectionTimeoutMax, 300*time.Millisecond)
	o.HeartbeatInterval = cmp.Or(o.HeartbeatInterval, 50*time.Millisecond)
	o.SnapshotEntries = cmp.Or(o.SnapshotEntries, 50_000)
	if o.commandOf == nil {
		o.commandOf = commandOf
	}
	o.Version = cmp.Or(o.Version, "unknown")
	o.Logger = cmp.Or(o.Logger, slog.Default())
	return o
}

// Validate returns all errors in the options, joined. Each error names the command-line flag.
func (o Options) Validate() error {
	o = o.withDefaults()
	var errs []error
	require := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	require(isName(o.Name), "name: %q is invalid; use up to 63 lower-case letters, digits and inner hyphens", o.Name)
	require(o.DataDir != "", "data-dir: is required")
	require(o.ClusterID == "" || isClusterID(o.ClusterID), "cluster-id: %q is not 32 hexadecimal digits", o.ClusterID)
	require(len(o.ClusterName) <= 253, "cluster-name: is longer than 253 bytes")
	require(o.InitialState == InitialNew || o.InitialState == InitialExisting,
		"initial-state: %q is neither %q nor %q", o.InitialState, InitialNew, InitialExisting)
	require(o.Address == "" || isPeerAddress(o.Address), "address: %q is not host:port", o.Address)
	errs = append(errs, o.validateAccess()...)
	errs = append(errs, o.validatePeers()...)
	errs = append(errs, o.validateListeners()...)
	errs = append(errs, o.validateRecovery()...)
	for _, t := range []struct {
		flag  string
		value time.Duration
	}{
		{"election-timeout-min", o.ElectionTimeoutMin}, {"election-timeout-max", o.ElectionTimeoutMax},
		{"heartbeat-interval", o.HeartbeatInterval},
	} {
		require(t.value > 0 && t.value%replicator.Tick == 0 && t.value <= time.Minute,
			"%s: %v is not a multiple of %v up to 1m", t.flag, t.value, replicator.Tick)
	}
	require(o.ElectionTimeoutMax > o.ElectionTimeoutMin,
		"election-timeout-max: %v is not above election-timeout-min %v", o.ElectionTimeoutMax, o.ElectionTimeoutMin)
	require(o.ElectionTimeoutMin >= 2*o.HeartbeatInterval,
		"heartbeat-interval: %v is more than half of election-timeout-min %v", o.HeartbeatInterval, o.ElectionTimeoutMin)
	require(o.SnapshotEntries >= 100 && o.SnapshotEntries <= 10_000_000,
		"snapshot-entries: %d is outside 100 to 10000000", o.SnapshotEntries)
	require(o.DrainPeriod >= 0 && o.DrainPeriod <= 10*time.Minute, "drain-period: %v is outside 0 to 10m", o.DrainPeriod)
	return errors.Join(errs...)
}

// validateListeners checks the listen addresses and the TLS options that they need.
func (o Options) validateListeners() []error {
	var errs []error
	for _, listener := range []struct {
		flag, address string
		disabled      bool
	}{
		{flag: "http", address: o.HTTP, disabled: o.HTTP == Off},
		{flag: "https", address: o.HTTPS, disabled: o.HTTPS == ""},
		{flag: "peer", address: o.Peer},
		{flag: "ops", address: o.Ops},
	} {
		if listener.disabled {
			continue
		}
		if _, _, err := net.SplitHostPort(listener.address); err != nil {
			errs = append(errs, fmt.Errorf("%s: %q is not a listen address; use host:port or :port",
				listener.flag, listener.address))
		}
	}
	if o.HTTPS != "" && o.ClientTLS == "" {
		errs = append(errs, errors.New("https: needs client-tls, a directory with a certificate"))
	}
	if o.ServerTLS != "" && o.ClientTLS == "" {
		errs = append(errs, errors.New("server-tls: adds a second certificate to client-tls; for a single one, use client-tls"))
	}
	if o.HTTP == Off && o.ClientTLS == "" {
		errs = append(errs, errors.New("http: can be off only with client-tls; clients need one of the two ports"))
	}
	return errs
}

// validatePeers checks the options by which the node finds its cluster.
func (o Options) validatePeers() []error {
	hasList := len(o.InitialPeers) > 0
	hasService := o.DiscoveryService != ""
	hasNeither := !hasList && !hasService
	switch {
	case hasNeither && o.InitialState == InitialExisting:
		return o.validateJoinWithoutPeers()
	case hasNeither, hasList && hasService:
		return []error{errors.New("initial-peers, discovery-service: set exactly one of them")}
	case hasList:
		return o.validateInitialPeers()
	}
	// The node finds its peers through the service.
	if o.InitialMembers < 1 || o.InitialMembers > discovery.PeersMax {
		return []error{fmt.Errorf("initial-members: %d is outside 1 to %d", o.InitialMembers, discovery.PeersMax)}
	}
	return nil
}

// validateJoinWithoutPeers requires the options that a node otherwise derives from its peers.
func (o Options) validateJoinWithoutPeers() []error {
	var errs []error
	if o.ClusterID == "" {
		errs = append(errs, errors.New("cluster-id: is required to join a cluster without initial-peers or "+
			"discovery-service; GET /v1/cluster on a member shows it"))
	}
	if o.Address == "" {
		errs = append(errs, errors.New("address: is required unless initial-peers or discovery-service includes this node"))
	}
	return errs
}

// validateInitialPeers checks a nonempty InitialPeers.
func (o Options) validateInitialPeers() []error {
	var errs []error
	if o.InitialMembers != 0 && o.InitialMembers != len(o.InitialPeers) {
		errs = append(errs, fmt.Errorf("initial-members: %d, but initial-peers names %d",
			o.InitialMembers, len(o.InitialPeers)))
	}
	names := map[string]bool{}
	for _, p := range o.InitialPeers {
		if !isName(p.Name) {
			errs = append(errs, fmt.Errorf("initial-peers: %q is not a node name; use lower-case letters, digits and inner hyphens", p.Name))
		}
		if names[p.Name] {
			errs = append(errs, fmt.Errorf("initial-peers: %q is named twice", p.Name))
		}
		names[p.Name] = true
		if !isPeerAddress(p.Address) {
			errs = append(errs, fmt.Errorf("initial-peers: %s: %q is not host:port", p.Name, p.Address))
		}
	}
	joinsWithOwnAddress := o.InitialState == InitialExisting && o.Address != ""
	if !names[o.Name] && !joinsWithOwnAddress {
		errs = append(errs, fmt.Errorf("initial-peers: must include this node, %q", o.Name))
	}
	return errs
}

// ParsePeers parses a list of the form a=host:port,b=host:port, and sorts it by name.
func ParsePeers(text string) ([]cluster.Peer, error) {
	var peers []cluster.Peer
	for item := range strings.SplitSeq(text, ",") {
		name, address, ok := strings.Cut(strings.TrimSpace(item), "=")
		if !ok || name == "" || address == "" {
			return nil, fmt.Errorf("%q is not name=host:port", item)
		}
		peers = append(peers, cluster.Peer{Name: name, Address: address})
	}
	slices.SortFunc(peers, func(a, b cluster.Peer) int { return strings.Compare(a.Name, b.Name) })
	return peers, nil
}

// maxAddressBytes bounds a peer's address.
const maxAddressBytes = 255

// isPeerAddress reports whether s is a host:port with both parts set and a valid length.
func isPeerAddress(s string) bool {
	host, port, err := net.SplitHostPort(s)
	return err == nil && host != "" && port != "" && len(s) <= maxAddressBytes
}

// isName reports whether s is a valid node name, which is a DNS label.
func isName(s string) bool {
	if s == "" || len(s) > 63 || s[0] == '-' || s[len(s)-1] == '-' {
		return false
	}
	for _, c := range []byte(s) {
		isLetter := 'a' <= c && c <= 'z'
		isDigit := '0' <= c && c <= '9'
		if !isLetter && !isDigit && c != '-' {
			return false
		}
	}
	return true
}

func isClusterID(s string) bool {
	return len(s) == 32 && strings.Trim(s, "0123456789abcdef") == ""
}

// maxLevel returns the newest feature level that this node knows.
func (o *Options) maxLevel() uint64 { return cmp.Or(o.maxFeatureLevel, config.FeatureLevel) }

// hasAdmin reports whether an admin can authenticate on a client port, by a token or by a certificate.
func (o Options) hasAdmin() bool {
	return o.AdminTokenFile != "" || (o.OpsTLS != "" && o.ClientTLS != "")
}

// validateAccess checks the options for access control.
func (o Options) validateAccess() []error {
	var errs []error
	if o.InitialAccessMode != "" && !slices.Contains(settings.AccessModes, o.InitialAccessMode) {
		errs = append(errs, fmt.Errorf("initial-access-mode: %q is unknown; use open, report or enforced",
			o.InitialAccessMode))
	}
	if o.InitialAccessMode == access.Enforced && !o.hasAdmin() {
		errs = append(errs, fmt.Errorf("initial-access-mode: %s needs an admin to write the first rule; set admin-token-file", access.Enforced))
	}
	if !slices.Contains([]string{"", "allowed", "refused"}, strings.ToLower(o.PlaintextTokens)) {
		errs = append(errs, fmt.Errorf("plaintext-tokens: %q is unknown; use allowed or refused", o.PlaintextTokens))
	}
	return errs
}
