package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/internal/node"
	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// devSettings holds the flags of node dev, which runs three nodes in one process.
type devSettings struct {
	dir      string
	basePort int
	tls      bool
	log      logSettings
	// client polls the nodes' readiness. With --tls, it trusts the generated CA.
	client *http.Client
}

// devNames lists the names of the members that node dev runs.
var devNames = []string{"a", "b", "c"}

// Member i listens on basePort + portsPerMember*i + an offset.
const (
	portsPerMember = 10
	clientOffset   = 0
	peerOffset     = 1
	opsOffset      = 2
	// maxBasePort leaves room for the highest port, the third member's operations port.
	maxBasePort = 65535 - (2*portsPerMember + opsOffset)
)

func newDevCommand() *cobra.Command {
	var s devSettings
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a cluster of three nodes in this process, on loopback",
		Long: `Run a cluster of three nodes in this process, on loopback, with real logs on disk
and real TCP connections. Member i (0, 1, 2) listens on base-port + 10*i for
clients, + 1 for peers and + 2 for operations. With --tls, all ports use TLS with
certificates generated in the directory. A restart on the same directory keeps the data.`,
		Args:          noArguments,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE:          func(c *cobra.Command, _ []string) error { return s.run(c) },
	}
	c.Flags().StringVar(&s.dir, "dir", "data", "data directory of the three nodes")
	c.Flags().IntVar(&s.basePort, "base-port", 8400, "first port")
	c.Flags().BoolVar(&s.tls, "tls", false, "use TLS on all ports, with a generated CA")
	s.log.addFlags(c)
	s.log.level = "warn"
	c.Flags().Lookup("log-level").DefValue = "warn"
	return c
}

// run runs the three nodes until the command's context ends or a node fails. It prints example commands once all
// are ready.
func (s *devSettings) run(c *cobra.Command) error {
	if s.basePort < 1 || s.basePort > maxBasePort {
		return fmt.Errorf("base-port: %d is outside 1 to %d", s.basePort, maxBasePort)
	}
	stderr := bounded.NewLogQueue(c.ErrOrStderr())
	defer stderr.Flush()
	logger, err := s.log.logger(stderr)
	if err != nil {
		return err
	}
	stderr.ReportDropsTo(logger)
	token, err := ensureDevToken(s.dir)
	if err != nil {
		return err
	}
	if err := s.prepareTLS(time.Now()); err != nil {
		return err
	}
	unregister := context.AfterFunc(c.Context(), func() {
		fmt.Fprintln(stderr, "The nodes finish their requests and stop.")
	})
	defer unregister()
	g, ctx := errgroup.WithContext(c.Context())
	// Each stopping node lingers until all three have finished their requests. The last requests of one node,
	// such as waiting reads, need the others for a quorum.
	var serving sync.WaitGroup
	serving.Add(len(devNames))
	for i, name := range devNames {
		o := s.options(i)
		served := sync.OnceFunc(serving.Done)
		o.Linger = func() {
			served()
			serving.Wait()
		}
		o.AdminTokenFile = token
		o.Logger = logger.With("node", name)
		o.Audit = c.OutOrStdout()
		g.Go(func() error {
			defer served()
			return withNodeName(name, node.Run(ctx, o, nil))
		})
	}
	g.Go(func() error {
		if awaitReady(ctx, s.ready) {
			s.printExamples(c.OutOrStdout())
		}
		return nil
	})
	return g.Wait()
}

// readyPollInterval is the time between two readiness checks.
const readyPollInterval = 20 * time.Millisecond

// awaitReady polls until ready returns true. It returns false if ctx ends first.
func awaitReady(ctx context.Context, ready func(context.Context) bool) bool {
	for !ready(ctx) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(readyPollInterval):
		}
	}
	return true
}

// ready reports whether /readyz succeeds on all three nodes.
func (s *devSettings) ready(ctx context.Context) bool {
	for i := range devNames {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url(i, opsOffset)+"/readyz", nil)
		if err != nil {
			return false
		}
		request.Close = true
		response, err := s.client.Do(request)
		if err != nil {
			return false
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return false
		}
	}
	return true
}

// withNodeName prefixes an error with a node's name. It returns nil for nil.
func withNodeName(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("node %s: %w", name, err)
}

// options returns the options of member i.
func (s *devSettings) options(i int) node.Options {
	at := func(member, offset int) string {
		return fmt.Sprintf("127.0.0.1:%d", s.basePort+portsPerMember*member+offset)
	}
	o := node.Options{
		Name:        devNames[i],
		DataDir:     filepath.Join(s.dir, devNames[i]),
		ClusterName: "dev",
		HTTP:        at(i, clientOffset),
		Peer:        at(i, peerOffset),
		Ops:         at(i, opsOffset),
		Version:     version,
		Playground:  true,
	}
	for j, name := range devNames {
		o.InitialPeers = append(o.InitialPeers, cluster.Peer{Name: name, Address: at(j, peerOffset)})
	}
	if s.tls {
		o.HTTPS = o.HTTP
		o.HTTP = node.Off
		own := s.certificateDir(devNames[i])
		o.PeerTLS = own
		o.ClientTLS = own
		o.OpsTLS = own
	}
	return o
}

// url returns the URL of a member's client or operations port.
func (s *devSettings) url(member, offset int) string {
	scheme := "http"
	if s.tls {
		scheme = "https"
	}
	return fmt.Sprintf("%s://127.0.0.1:%d", scheme, s.basePort+portsPerMember*member+offset)
}

// printExamples prints the console's URL and commands to try.
func (s *devSettings) printExamples(out io.Writer) {
	curl := "curl -fsS"
	if s.tls {
		curl += " --cacert " + filepath.Join(s.certificateDir(devAdminName), pki.FileCABundle)
	}
	fmt.Fprintf(out, `Console:      %[2]s/console/
Admin token:  %[1]s/admin-token (access commands need it)

Three nodes run, with their data in %[1]s. Try:

  printf 'postgres://db' | %[6]s -T - %[2]s/v1/kv/pay/db/url
  %[6]s %[3]s/v1/kv/pay/db/url
  %[6]s '%[4]s/v1/keys/pay?prefix=db/'
  %[6]s %[2]s/v1/cluster
  %[6]s -H "Authorization: Bearer $(cat %[1]s/admin-token)" %[5]s/admin/v1/status
%[7]s
Ctrl-C stops them; the same command starts them again where they were.
`, s.dir, s.url(0, clientOffset), s.url(1, clientOffset), s.url(2, clientOffset),
		s.url(0, opsOffset), curl, s.tlsExamples())
}

// tlsExamples returns the additional example commands for --tls, or "" without it.
func (s *devSettings) tlsExamples() string {
	if !s.tls {
		return ""
	}
	return fmt.Sprintf(`
  export CONCLAVE_CA=%[1]s/ca.crt CONCLAVE_CERT=%[1]s/tls.crt CONCLAVE_CERT_KEY=%[1]s/tls.key
  conclave get pay db/url --endpoint %[2]s
  conclave members list --ops %[3]s
`, s.certificateDir(devAdminName), s.url(0, clientOffset), s.url(0, opsOffset))
}

// ensureDevToken creates the admin token file unless it exists, and returns its path.
func ensureDevToken(dir string) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("dir: %w", err)
	}
	path := filepath.Join(dir, "admin-token")
	if err := checkDevDir(dir, path); err != nil {
		return "", err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return path, nil
	}
	if err != nil {
		return "", fmt.Errorf("dir: %w", err)
	}
	if _, err := fmt.Fprintln(file, rand.Text()); err != nil {
		return "", errors.Join(err, file.Close())
	}
	return path, file.Close()
}

// checkDevDir returns an error if dir isn't empty and lacks the token file that node dev creates.
func checkDevDir(dir, token string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("dir: %w", err)
	}
	if _, err := os.Stat(token); err == nil || len(entries) == 0 {
		return nil
	}
	return fmt.Errorf("dir: %s contains %q, which node dev did not create; use an empty directory", dir, entries[0].Name())
}
