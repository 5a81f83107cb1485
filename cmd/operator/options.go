package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/conclave-dev/conclave/internal/system/repeatedflag"
)

// envNodeImage names the environment variable that sets the default of --node-image.
const envNodeImage = "CONCLAVE_NODE_IMAGE"

// envFinalizerRole names the environment variable that sets the default of --finalizer-role.
const envFinalizerRole = "CONCLAVE_FINALIZER_ROLE"

// listAdvice says how to give several values to the flags that take a list.
var listAdvice = map[string]string{
	"watch-namespaces": repeatedflag.UseCommas, "own-labels": repeatedflag.UseCommas, "no-proxy": repeatedflag.UseCommas,
}

// options holds the parsed flags.
type options struct {
	nodeImage        string
	namespaces       []string
	metricsAddress   string
	healthAddress    string
	leaderElection   bool
	leaderNamespace  string
	ownNamespace     string
	ownLabels        map[string]string
	concurrency      int
	maxUpgrades      int
	finalizerRole    string
	restartWorkloads bool
	jwksURL          string
	prometheusURL    string
	prometheusDir    string
	proxyURL         string
	noProxy          []string
	logFormat        string
	logLevel         slog.Level
	showVersion      bool
	// flagWarnings name the flags that have dropped a value.
	flagWarnings []string
}

// parseOptions reads the command line. Usage goes to output.
func parseOptions(args []string, getenv func(string) string, output io.Writer) (options, error) {
	var o options
	var namespaces, ownLabels, noProxy string
	flags := flag.NewFlagSet("operator", flag.ContinueOnError)
	flags.SetOutput(output)
	flags.StringVar(&o.nodeImage, "node-image", getenv(envNodeImage),
		"node image for RaftClusters that set no spec.image (default $"+envNodeImage+")")
	flags.StringVar(&namespaces, "watch-namespaces", "", "comma-separated namespaces to manage; empty for all")
	flags.StringVar(&o.metricsAddress, "metrics-address", ":8080", "listen address of /metrics; 0 disables it")
	flags.StringVar(&o.healthAddress, "health-address", ":8081", "listen address of /healthz and /readyz")
	flags.BoolVar(&o.leaderElection, "leader-elect", true,
		"use leader election, so that only one operator replica is active")
	flags.StringVar(&o.leaderNamespace, "leader-elect-namespace", "",
		"namespace of the leader election Lease; empty for the operator's namespace")
	flags.StringVar(&o.ownNamespace, "own-namespace", "",
		"namespace of the operator's pods, which the members' NetworkPolicies allow; empty outside Kubernetes")
	flags.StringVar(&ownLabels, "own-labels", "", "labels of the operator's pods, as name=value,name=value; requires --own-namespace")
	flags.IntVar(&o.concurrency, "concurrency", 10, "number of RaftClusters reconciled concurrently, 1 to 100")
	flags.IntVar(&o.maxUpgrades, "max-concurrent-upgrades", 1,
		"number of RaftClusters that take a new --node-image at a time; 0 for no limit")
	flags.StringVar(&o.finalizerRole, "finalizer-role", getenv(envFinalizerRole),
		"Role and RoleBinding in each of --watch-namespaces that allow removing finalizers when it is deleted (default $"+
			envFinalizerRole+")")
	flags.BoolVar(&o.restartWorkloads, "restart-workloads", false,
		"let ConfigExports restart workloads of their namespace, and run trial pods")
	flags.StringVar(&o.jwksURL, "jwks-url", "", "https URL of the keys that sign ServiceAccount tokens; empty to ask the API server, then the issuer")
	flags.StringVar(&o.prometheusURL, "prometheus-url", "",
		"URL of the Prometheus that runs the checks of all ConfigChannels, such as http://prometheus.monitoring:9090")
	flags.StringVar(&o.prometheusDir, "prometheus-secret-dir", "",
		"directory with credentials for that Prometheus, in the files ca.crt, token, username, password or header.NAME")
	flags.StringVar(&o.proxyURL, "proxy-url", "",
		"outbound HTTP proxy of the operator, the members and the Jobs, such as http://proxy.example.com:3128")
	flags.StringVar(&noProxy, "no-proxy", "",
		"comma-separated hosts, domains and CIDRs to reach without that proxy, besides Services and the API server")
	flags.StringVar(&o.logFormat, "log-format", "json", "log format: json or text")
	flags.TextVar(&o.logLevel, "log-level", slog.LevelInfo, "log level: debug, info, warn or error")
	flags.BoolVar(&o.showVersion, "version", false, "print the version and exit")
	var guard repeatedflag.Guard
	if err := guard.Parse(flags, args); err != nil {
		return options{}, err
	}
	o.flagWarnings = guard.Warnings(listAdvice)
	if flags.NArg() > 0 {
		return options{}, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	o.namespaces = splitList(namespaces)
	o.noProxy = splitList(noProxy)
	if o.showVersion {
		return o, nil
	}
	var err error
	if o.ownLabels, err = labels.ConvertSelectorToLabelsMap(ownLabels); err != nil {
		return options{}, fmt.Errorf("--own-labels %q: %w", ownLabels, err)
	}
	return o, o.validate()
}

// splitList returns the distinct items of a comma-separated list.
func splitList(list string) []string {
	var items []string
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item != "" && !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return items
}

// validate checks the flags, and returns all errors joined.
func (o options) validate() error {
	var errs []error
	if o.nodeImage == "" {
		errs = append(errs, errors.New("--node-image is missing: RaftClusters without spec.image need it. Set the flag or $"+envNodeImage))
	}
	for _, name := range o.namespaces {
		if problems := validation.IsDNS1123Label(name); len(problems) > 0 {
			errs = append(errs, fmt.Errorf("--watch-namespaces: %q: %s", name, strings.Join(problems, "; ")))
		}
	}
	if o.ownNamespace != "" {
		if problems := validation.IsDNS1123Label(o.ownNamespace); len(problems) > 0 {
			errs = append(errs, fmt.Errorf("--own-namespace: %q: %s", o.ownNamespace, strings.Join(problems, "; ")))
		}
	}
	if (o.ownNamespace == "") != (len(o.ownLabels) == 0) {
		errs = append(errs, errors.New("--own-namespace and --own-labels belong together: one is missing"))
	}
	if o.concurrency < 1 || o.concurrency > 100 {
		errs = append(errs, fmt.Errorf("--concurrency %d is outside 1 to 100", o.concurrency))
	}
	if o.maxUpgrades < 0 {
		errs = append(errs, fmt.Errorf("--max-concurrent-upgrades %d is negative; use 0 for no limit", o.maxUpgrades))
	}
	if o.jwksURL != "" && !isPlainURL(o.jwksURL, "https") {
		errs = append(errs, errors.New("--jwks-url must be an https URL without credentials"))
	}
	hasQuery := strings.ContainsAny(o.prometheusURL, "?#")
	if o.prometheusURL != "" && (hasQuery || !isPlainURL(o.prometheusURL, "http", "https")) {
		errs = append(errs, errors.New("--prometheus-url must be an http or https URL without credentials or query, such as http://prometheus.monitoring:9090"))
	}
	if o.prometheusDir != "" && o.prometheusURL == "" {
		errs = append(errs, errors.New("--prometheus-secret-dir needs --prometheus-url"))
	}
	errs = append(errs, o.validateProxy())
	if o.logFormat != "json" && o.logFormat != "text" {
		errs = append(errs, fmt.Errorf("--log-format %q is neither json nor text", o.logFormat))
	}
	return errors.Join(errs...)
}

// isPlainURL reports whether text is a URL with one of the schemes, a host and no credentials.
func isPlainURL(text string, schemes ...string) bool {
	parsed, err := url.Parse(text)
	if err != nil {
		return false
	}
	return slices.Contains(schemes, parsed.Scheme) && parsed.Host != "" && parsed.User == nil
}
