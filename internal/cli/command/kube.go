package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/internal/cli/kubectl"
)

// clusterCA is a placeholder for the CA's file name when the CA comes from Kubernetes.
const clusterCA = "the RaftCluster's CA ConfigMap"

var kubeFlags = []string{"cluster", "namespace", "context", "kubeconfig", "service-account"}

// KubeTarget is the RaftCluster that a command reaches through kubectl.
type KubeTarget struct {
	// name and Account are the values of --cluster and --service-account.
	name, Account string
	config        kubectl.Config
	// TokenLifetime is the lifetime of the tokens requested for the ServiceAccount in Account.
	TokenLifetime time.Duration

	// Cluster and Tunnel are set by ReachCluster. They are nil if the command connects directly.
	Cluster *kubectl.Cluster
	Tunnel  *kubectl.Tunnel
	// ca is the PEM content that the name clusterCA stands for.
	ca []byte
	// secretErr says why the command runs without the admin token.
	secretErr error
}

// AddFlags adds the flags that select a RaftCluster.
func (k *KubeTarget) AddFlags(flags *pflag.FlagSet) {
	k.TokenLifetime = 10 * time.Minute // the minimum in Kubernetes
	flags.StringVar(&k.name, "cluster", "", "RaftCluster to reach through kubectl, instead of --endpoint")
	flags.StringVarP(&k.config.Namespace, "namespace", "n", "",
		"Kubernetes namespace of the RaftCluster, not a namespace of the store")
	flags.StringVar(&k.config.Context, "context", "", "kubeconfig context of the RaftCluster")
	flags.StringVar(&k.config.Kubeconfig, "kubeconfig", "", "kubeconfig file for kubectl")
	flags.StringVar(&k.Account, "service-account", "", "act as this ServiceAccount, [NAMESPACE/]NAME, instead of the RaftCluster's admin")
}

// Close ends the port-forwards.
func (k *KubeTarget) Close() {
	if k.Tunnel != nil {
		k.Tunnel.Close()
	}
}

func (k *KubeTarget) readPEM(name string) ([]byte, error) {
	if name == clusterCA {
		return k.ca, nil
	}
	return ReadPEM(name)
}

// Advice says what to do if the tunnel gets no response.
func (k *KubeTarget) Advice() string {
	return fmt.Sprintf("Wait longer with --timeout, or check the members with: kubectl describe raftcluster %s -n %s",
		k.Cluster.Name, k.Cluster.Namespace)
}

func (env *Env) kubeRequested() bool { return len(env.GivenFlags(kubeFlags...)) > 0 }

// UsesKube reports whether the command should reach a RaftCluster through kubectl instead of connecting to urls.
// The urls come from the named flag, such as "endpoint", the named variable, such as CONCLAVE_ENDPOINT, or the
// default.
func UsesKube(env *Env, flag, variable string, urls []string) (bool, error) {
	givenKubeFlags, hasURLFlag := env.GivenFlags(kubeFlags...), len(env.GivenFlags(flag)) > 0
	switch {
	case len(givenKubeFlags) > 0 && hasURLFlag:
		return false, fmt.Errorf("use either --%s or --%s, not both", givenKubeFlags[0].Name, flag)
	case len(givenKubeFlags) > 0:
		if env.Changed("namespace") && !env.Changed("cluster") && env.Getenv(variable) != "" {
			env.WarnOnce(variable + " is ignored, because -n selects a RaftCluster in that Kubernetes namespace through kubectl")
		}
		return true, RefuseEmpty(givenKubeFlags)
	}
	// Without Kubernetes flags, only the kubectl plugin uses kubectl, and only in place of the default address.
	isPlugin := strings.HasPrefix(env.Name, "kubectl-")
	usesDefaultAddress := !hasURLFlag && env.Getenv(variable) == "" && len(urls) > 0
	if !isPlugin || !usesDefaultAddress {
		return false, nil
	}
	// This is the kubectl plugin, and nothing names a target. Prefer a server at the default address, if there
	// is one: a script that relies on that address must not write to another cluster.
	if conn, err := net.DialTimeout("tcp", strings.TrimPrefix(urls[0], "http://"), dialTimeout); err == nil {
		env.Warnf("using the local server at %s; for a RaftCluster, pass --cluster or -n", urls[0])
		return false, conn.Close()
	}
	return true, nil
}

// NamespaceHint returns an explanation of -n if the user may have confused it with the argument NAMESPACE, or
// else "".
func NamespaceHint(env *Env, called *cobra.Command, err error) string {
	flags := called.Flags()
	if !flags.Changed("namespace") || !strings.Contains(called.Use, "NAMESPACE") {
		return ""
	}
	// env.Connected is set once the arguments have proved valid. "list -n pay" is valid, and then finds no
	// RaftCluster. "get -n pay db/url" fails earlier, because it lacks an argument.
	noCluster := env.Connected && env.Kube.Cluster == nil && flags.NArg() == 0
	lacksArgument := !env.Connected && errors.Is(err, ErrArgumentMissing)
	if !noCluster && !lacksArgument {
		return ""
	}
	return fmt.Sprintf("-n names the Kubernetes namespace of a RaftCluster. The store's namespace is an argument: %s %s",
		called.Parent().CommandPath(), called.Use)
}

// Kubectl returns the kubectl configuration from the command's flags.
func (env *Env) Kubectl() kubectl.Config {
	config := env.Kube.config
	config.Stderr = env.RawErr
	if IsTerminal(env.Stdin) {
		config.Stdin = env.Stdin
	}
	return config
}

// ReachCluster selects the command's cluster: it applies the saved context if flag is "endpoint", and opens a
// kubectl tunnel if the target is a RaftCluster. The parameters are as for UsesKube.
func (env *Env) ReachCluster(flag, variable string, urls []string) error {
	if env.Kube.Tunnel != nil {
		return nil
	}
	if flag == "endpoint" {
		if err := env.ApplyContext(); err != nil {
			return err
		}
	}
	usesKube, err := UsesKube(env, flag, variable, urls)
	if err != nil {
		return err
	}
	env.warnOfUnusedContext(flag, variable, urls, usesKube)
	if !usesKube {
		return nil
	}
	if err := checkLoginFlags(env); err != nil {
		return err
	}
	// Errors from here on are not usage errors.
	env.Connected = true
	return env.openTunnel(env.Cmd.Context())
}

// openTunnel finds the RaftCluster, trusts its CA unless --ca names another, and points env.Endpoints at a
// tunnel to its members.
func (env *Env) openTunnel(ctx context.Context) (err error) {
	k := &env.Kube
	if k.Cluster, err = kubectl.Find(ctx, env.Kubectl(), k.name); err != nil {
		return err
	}
	if k.Cluster.TLS && len(env.GivenFlags("ca")) == 0 {
		if k.ca, err = k.Cluster.CA(ctx); err != nil {
			return err
		}
		env.TLS.CA = clusterCA
	}
	if k.Tunnel, err = k.Cluster.Connect(ctx); err != nil {
		return err
	}
	env.Endpoints = k.Tunnel.Endpoints()
	return nil
}

// logInAsAccount gets a token for --service-account through kubectl.
func logInAsAccount(env *Env) (err error) {
	k := &env.Kube
	env.Login.renew = func(ctx context.Context) (string, error) {
		return k.Cluster.AccountToken(ctx, strings.TrimPrefix(k.Account, "serviceaccount:"), k.TokenLifetime)
	}
	env.Login.Token, err = env.Login.renew(env.Cmd.Context())
	return err
}

// logInWithSecret uses the admin Secret. A user who may not read it stays anonymous.
func logInWithSecret(env *Env) error {
	token, err := env.Kube.Cluster.AdminToken(env.Cmd.Context())
	if errors.Is(err, kubectl.ErrForbidden) && !env.Login.admin {
		env.Kube.secretErr = err
		return nil
	}
	env.Login.Token, env.Login.renew = token, env.Kube.Cluster.AdminToken
	return err
}
