package cli

import (
	"context"
	"fmt"
	"net/http"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/consulapi"
)

const consulHelp = `Serve Consul's KV API, so that Consul's clients and tools read and write the store.
The path pay/db/url is the key db/url in the namespace pay. With --root pay, that key's
path is db/url. Sessions and locks get 501.

By default, every caller gets the adapter's own identity, so it listens only on loopback.
With --forward-tokens it has no identity, and sends each caller's token to the store.
--timeout limits each read or write of the store, but not the wait of a blocking query.`

func consulCommand(env *command.Env) *cobra.Command {
	var opts consulapi.Options
	cmd := &cobra.Command{
		Use:   "consul",
		Short: "Serve the Consul KV API for programs in any language",
		Long:  consulHelp,
		Example: `  conclave consul --client-token-file /credentials/token
  conclave consul --forward-tokens --listen :8501 --hosts consul.shop.svc --tls-cert tls.crt --tls-key tls.key`,
		RunE: command.RunE(env, runConsul, &opts),
	}
	flags := cmd.Flags()
	flags.StringVar(&opts.Listen, "listen", "127.0.0.1:8500", "`address` of the Consul API")
	flags.StringVar(&opts.Status, "status", "", "serve /livez, /readyz and /metrics at this `address`, such as :8404")
	flags.StringSliceVar(&opts.Hosts, "hosts", nil, "host `names` that callers may use, besides localhost and IP addresses")
	flags.StringVar(&opts.Datacenter, "datacenter", "dc1", "datacenter `name` that the adapter reports and accepts")
	flags.StringVar(&opts.Channel, "channel", "", "serve the stable release of the channel with this `name`, and refuse writes")
	flags.StringVar(&opts.Root, "root", "", "serve this `namespace`, or a folder such as pay/app, as Consul's root")
	flags.BoolVar(&opts.ForwardTokens, "forward-tokens", false,
		"use each caller's token instead of an identity of the adapter")
	flags.BoolVar(&opts.PlaintextTokens, "allow-plaintext-tokens", false,
		"allow --forward-tokens beyond loopback without TLS")
	flags.StringVar(&opts.TLSCert, "tls-cert", "", "PEM `file` with the certificate for serving HTTPS")
	flags.StringVar(&opts.TLSKey, "tls-key", "", "PEM `file` with the private key for --tls-cert")
	return cmd
}

func runConsul(ctx context.Context, env *command.Env, opts *consulapi.Options) error {
	env.WarnIgnored("the adapter only writes a log", "output")
	if err := command.RefuseEmpty(env.GivenFlags("listen", "status", "datacenter",
		"channel", "root", "tls-cert", "tls-key")); err != nil {
		return err
	}
	if strings.Contains(opts.Channel, "/") {
		return fmt.Errorf("--channel %q: expected a name without a namespace, such as live", opts.Channel)
	}
	opts.Timeout = env.Timeout
	opts.Version = env.Version
	opts.TLSCert = command.TrimPath(opts.TLSCert)
	opts.TLSKey = command.TrimPath(opts.TLSKey)
	opts.Listen = command.Trim(opts.Listen)
	opts.Status = command.Trim(opts.Status)
	opts.Root = command.Trim(opts.Root)
	log, flushLog := openDaemonLog(env)
	defer flushLog()
	adapter, err := consulapi.New(*opts, log)
	if err != nil {
		return err
	}
	wrap := func(t *http.Transport) http.RoundTripper { return consulapi.Transport{Transport: t} }
	c, err := command.OpenForAdapter(env, opts.ForwardTokens, wrap, func(warning string) { log.Warn(warning) })
	if err != nil {
		return err
	}
	defer c.Close()
	// Errors from here on are not usage errors.
	env.Connected = true
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	signal.Ignore(syscall.SIGHUP) // Scripts for Consul send it to reload certificates.
	// Unsubscribe Main's handler, which would exit before running writes have finished.
	signal.Stop(env.Interrupts)
	return adapter.Run(ctx, c)
}
