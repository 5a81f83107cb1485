package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node"
	"github.com/conclave-dev/conclave/internal/node/member/memory"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// settings are the flags of one node. Most flags set a field of options directly. The other fields hold the
// flags that run has to parse or convert first.
type settings struct {
	options      node.Options
	initialState string
	initialPeers string
	configFile   string
	memoryLimit  string
	console      bool
	log          logSettings
}

func newRunCommand() *cobra.Command {
	var s settings
	c := &cobra.Command{
		Use:   "node",
		Short: "Run one member of a Conclave cluster",
		Long: `Run one member of a Conclave cluster until SIGTERM or SIGINT.

The nodes of a new cluster find each other through --initial-peers, or through the
SRV records of a headless Service (--discovery-service and --initial-members).
To join an existing cluster, start a node with --initial-state existing, --cluster-id
and --address, then run "conclave members add".
A new cluster that listens beyond loopback needs TLS or --insecure, and enforces access rules.
Every flag can also be set in a YAML file (--config), without the leading dashes.
The command line overrides the file.`,
		Example: `  node --name a --data-dir /var/lib/a --initial-peers a=127.0.0.1:8401,b=127.0.0.1:8411,c=127.0.0.1:8421 \
       --http 127.0.0.1:8400 --peer 127.0.0.1:8401 --ops 127.0.0.1:8402
  node --name d --data-dir /var/lib/d --initial-state existing --cluster-id 5f1c... --address d.example.org:8401
  node --config /etc/conclave/node.yaml
  node dev`,
		Args:          noArguments,
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE:          func(c *cobra.Command, _ []string) error { return s.run(c) },
	}
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w; %s --help lists the flags", err, c.CommandPath())
	})
	s.addFlags(c)
	return c
}

// noArguments rejects positional arguments.
func noArguments(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("unexpected argument %q; see %s --help", args[0], c.CommandPath())
	}
	return nil
}

// addFlags declares the flags. Defaults that node.Options applies appear only in the help texts.
func (s *settings) addFlags(c *cobra.Command) {
	f := c.Flags()
	o := &s.options
	f.StringVar(&s.configFile, "config", "", "YAML file with any of these settings")
	f.StringSlice(optionalSettings, nil, "settings in --config that a version without them ignores instead of refusing the file")
	f.StringVar(&o.Name, "name", "", "name of this node in the cluster (default: the host's name)")
	f.StringVar(&o.DataDir, "data-dir", "", "data directory, created if missing (required)")
	f.StringVar(&o.EncryptionKeyFile, "encryption-key-file", "",
		"file with base64 keys, one on each line, that encrypt the data directory for good; the first encrypts, all decrypt")
	f.StringVar(&o.ClusterID, "cluster-id", "", "cluster ID, 32 hexadecimal digits (default: derived from the cluster name and initial nodes)")
	f.StringVar(&o.ClusterName, "cluster-name", "", "distinguishes clusters whose nodes have the same names (default \"conclave\")")
	f.StringVar(&s.initialState, "initial-state", "new", "with an empty data directory: \"new\" forms a cluster, \"existing\" waits to be added to one")
	f.StringVar(&s.initialPeers, "initial-peers", "", "all nodes of a new cluster, name=host:port,...")
	f.StringVar(&o.RecoverFrom, "recover-from", "", "ID of the lost cluster that --cluster-id replaces; needs --recover-member")
	f.StringVar(&o.RecoverMember, "recover-member", "", "node that recovers its data at start; other nodes with the lost cluster's data refuse to start")
	f.StringVar(&o.DiscoveryService, "discovery-service", "",
		"headless service whose SRV records name the nodes of a new cluster")
	f.IntVar(&o.InitialMembers, "initial-members", 0, "number of nodes that form a new cluster, with --discovery-service")
	f.StringVar(&o.Address, "address", "", "host:port at which the other nodes reach this one (default: from --initial-peers or --discovery-service)")
	f.StringVar(&o.HTTP, "http", "", "address for clients, or \"off\" to serve only --https (default \":8400\")")
	f.StringVar(&o.HTTPS, "https", "", "address for clients over TLS, with --client-tls (default \":8443\")")
	f.StringVar(&o.Peer, "peer", "", "address for the other nodes (default \":8401\")")
	f.StringVar(&o.Ops, "ops", "", "address for health, metrics and administration (default \":8402\")")
	f.StringVar(&o.PeerTLS, "peer-tls", "", "directory with tls.crt, tls.key and ca.crt: TLS with the other nodes")
	f.StringVar(&o.ClientTLS, "client-tls", "", "directory with tls.crt, tls.key and, for users' certificates, ca.crt: TLS for clients, at --https")
	f.StringVar(&o.ServerTLS, "server-tls", "",
		"directory with a second tls.crt and tls.key for --https, for the names that it covers, except localhost and this node's")
	f.StringVar(&o.OpsTLS, "ops-tls", "", "directory with tls.crt, tls.key and, for client certificates, ca.crt: TLS on the operations port")
	f.BoolVar(&o.Insecure, "insecure", false,
		"let a new cluster listen beyond loopback without TLS, and don't warn of that")
	f.StringSliceVar(&o.Hosts, "hosts", nil, "host names that clients may use, besides IP addresses and localhost; \"name.*\" matches any suffix")
	f.StringVar(&o.AdminTokenFile, "admin-token-file", "",
		"file with the admins' bearer tokens, for /admin and the client ports")
	f.StringVar(&o.OperatorTokenFile, "operator-token-file", "",
		"file with the operator's bearer tokens, for /admin, ConfigSets and ConfigExports")
	f.StringVar(&o.BackupTokenFile, "backup-token-file", "", "file with bearer tokens that can only take backups")
	f.StringVar(&o.RestoreTokenFile, "restore-token-file", "",
		"file with bearer tokens that can only send a backup to --restore-member")
	f.StringVar(&o.RestoreMember, "restore-member", "", "node that waits for a backup while it is empty; needs --initial-state existing and a new --cluster-id")
	f.DurationVar(&o.HoldReaders, "hold-readers", 0, "longest time to refuse readers, except admins and ConfigSets, after the start; the operator sets it for a restore")
	f.DurationVar(&o.ElectionTimeoutMin, "election-timeout-min", 0, "shortest election timeout (default 150ms)")
	f.DurationVar(&o.ElectionTimeoutMax, "election-timeout-max", 0, "longest election timeout (default 300ms)")
	f.DurationVar(&o.HeartbeatInterval, "heartbeat-interval", 0, "interval of a leader's heartbeats (default 50ms)")
	f.IntVar(&o.SnapshotEntries, "snapshot-entries", 0, "number of new log entries that triggers a snapshot (default 50000)")
	f.DurationVar(&o.DrainPeriod, "drain-period", 0, "how long to keep serving, while reporting not ready, after a stop signal")
	f.StringVar(&s.memoryLimit, "memory-limit", "", "memory that the node may use, such as 512MiB, or \"off\" (default: the cgroup's limit)")
	f.StringVar(&o.IdentityFile, "identity-file", "", "JSON file with the audience, issuers and keys of ServiceAccount tokens")
	f.StringVar(&o.PlaintextTokens, "plaintext-tokens", "",
		"tokens sent without TLS in enforced mode: allowed or refused (default: refused with --client-tls)")
	f.StringVar((*string)(&o.InitialAccessMode), "initial-access-mode", "",
		"minimum access mode until the store has one: open, report or enforced (default: enforced for a new store whose client port listens beyond loopback)")
	f.BoolVar(&s.console, "console", true, "serve the web console at /console/ on the client ports")
	s.log.addFlags(c)
}

// run completes the options from the flags and the configuration file, and runs the node until it stops.
func (s *settings) run(c *cobra.Command) error {
	levelFromFile := s.configFile != "" && !c.Flags().Changed(logLevelFlag)
	var ignored []string
	if s.configFile != "" {
		var err error
		if ignored, err = readConfig(s.configFile, c.Flags()); err != nil {
			return err
		}
	}
	o := &s.options
	if err := s.completeOptions(); err != nil {
		return err
	}
	stderr := bounded.NewLogQueue(c.ErrOrStderr())
	defer stderr.Flush()
	logger, err := s.log.logger(stderr)
	if err != nil {
		return err
	}
	stderr.ReportDropsTo(logger)
	o.DroppedLogLines = stderr.Dropped
	if o.MemoryLimit, err = memoryLimit(s.memoryLimit); err != nil {
		return err
	}
	runtimeBytes := sizing.BudgetsFor(o.MemoryLimit).RuntimeBytes
	o.MemoryGuard = memory.NewGuard(runtimeBytes)
	if usesDefaultGOGC() {
		go memory.TuneGC(c.Context(), runtimeBytes)
	}
	o.Logger = logger.With("node", o.Name)
	o.Audit = c.OutOrStdout()
	// A closed log pipe must not stop the node, nor must a reload hook: the node rereads its files by itself.
	signal.Ignore(syscall.SIGPIPE, syscall.SIGHUP)
	for _, name := range ignored {
		o.Logger.Warn("this version doesn't know an optional setting", "setting", name, "config", s.configFile)
	}
	if levelFromFile {
		go s.log.followLevel(c.Context(), s.configFile, o.Logger)
	}
	return node.Run(c.Context(), *o, func(a node.Addresses) {
		o.Logger.Info("node started", "version", version, "http", a.HTTP, "https", a.HTTPS, "peer", a.Peer, "ops", a.Ops,
			"memoryLimitBytes", o.MemoryLimit)
	})
}

// completeOptions sets the options that come from parsed flags, the program's version and the host's name.
func (s *settings) completeOptions() error {
	o := &s.options
	o.InitialState = node.InitialState(s.initialState)
	o.Version = version
	o.NoConsole = !s.console
	if s.initialPeers != "" {
		peers, err := node.ParsePeers(s.initialPeers)
		if err != nil {
			return fmt.Errorf("initial-peers: %w", err)
		}
		o.InitialPeers = peers
	}
	if o.Name == "" {
		host, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("name: is required, because the host name is unavailable: %w", err)
		}
		o.Name, _, _ = strings.Cut(host, ".")
	}
	return nil
}

// errLogFormat is the error for an unknown --log-format.
var errLogFormat = errors.New(`log-format: want "text" or "json"`)

// logSettings holds the logging flags.
type logSettings struct {
	format, level string
	// minLevel is the level in effect.
	minLevel slog.LevelVar
}

func (l *logSettings) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&l.format, "log-format", "text", "log format on standard error: text or json")
	c.Flags().StringVar(&l.level, logLevelFlag, "info", "minimum log level: debug, info, warn or error")
}
