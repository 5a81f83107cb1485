package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/kubectl"
)

const help = `Print each field that a pod gets from a ConfigExport: its value, the key that set it, what that
overrides, and its last change. The newest changes come first. The output ends with the
commands that go back. The command itself changes nothing.

KIND is pod, deployment, statefulset or daemonset, or reader for an agent or a program that
reports. FIELD selects a variable, a file, or a field or section of a file, such as db.pool.

Variables and subPath mounts date from the container's start, and other mounted files follow
their ConfigMap. If nothing proves what a container has, the output says "unknown" and why.

Here, -n is the pod's Kubernetes namespace. The command finds the RaftCluster by itself,
unless you pass --endpoint. It needs get and list on pods and ConfigExports, get on the
workload and on its ConfigMaps or Secrets, and read on the keys. For a reader, -n is the
RaftCluster's namespace, as usual.`

type options struct{ target, field, prefix string }

// report is the command's result.
type report struct {
	Sections []*section `json:"sections"`
	WayBack  []step     `json:"wayBack"`
}

// Command returns the command "explain".
func Command(env *command.Env) *cobra.Command {
	var opts options
	cmd := &cobra.Command{
		Use:   "explain KIND/NAME [FIELD]",
		Short: "Say what a pod runs, who changed it, and how to go back",
		Long:  help,
		Example: `  conclave explain deployment/web -n shop
  conclave explain pod/web-576d89cf6f-xcw8z db.pool -n shop
  conclave explain reader/web-1`,
		RunE: command.RunE(env, run, &opts, &opts.target, &opts.field),
	}
	cmd.Flags().StringVar(&opts.prefix, "prefix", "", "look for the reader or channel only under this prefix, if you may read no more")
	command.RevealFlag(env, cmd)
	return cmd
}

func run(ctx context.Context, env *command.Env, opts *options) error {
	spelling, name, _ := strings.Cut(opts.target, "/")
	spelling = strings.TrimSuffix(strings.ToLower(spelling), ".apps")
	kind := cmp.Or(kinds[spelling], kinds[strings.TrimSuffix(spelling, "s")])
	if kind == "" || name == "" {
		return fmt.Errorf("%q is not KIND/NAME; write pod/NAME, deployment/NAME, statefulset/NAME, daemonset/NAME or reader/NAME",
			opts.target)
	}
	if err := command.RefuseEmpty(env.GivenFlags("namespace", "context", "kubeconfig", "cluster")); err != nil {
		return err
	}
	if kind == "reader" {
		return explainReader(ctx, env, name, opts)
	}
	env.Connected = true // Errors from here on are not usage errors.
	k := newKube(ctx, env)
	sections, err := k.readSections(kind, name)
	if err != nil {
		return err
	}

	// Without the store, the ConfigMaps still show the values. So its error ends the command only after the output.
	cluster := chooseCluster(env, sections)
	conn, cancel, connErr := connect(ctx, env, cluster)
	if connErr == nil {
		defer cancel()
	}
	failure := cmp.Or(k.failure, connErr)
	sources := map[*export]*source{}
	for _, sec := range sections {
		x := sec.use.export
		if sources[x] == nil {
			sources[x] = x.source()
			sources[x].prefixFlag, sources[x].err = opts.prefix, connErr
			if x.Spec.Cluster != cluster {
				sources[x].err = fmt.Errorf("ConfigExport %s reads another RaftCluster; pass --cluster %s",
					x.Metadata.Name, x.Spec.Cluster.Name)
			}
			sources[x].open(conn)
		}
		sec.explain(sources[x], opts.field)
		if x.Spec.Cluster == cluster {
			failure = cmp.Or(failure, sources[x].err)
		}
	}
	return cmp.Or(show(env, k, sections, opts), failure)
}

// kinds maps the spellings of KIND to the names that owner references use.
var kinds = map[string]string{
	"pod": "Pod", "po": "Pod", "deployment": "Deployment", "deploy": "Deployment", "reader": "reader",
	"statefulset": "StatefulSet", "sts": "StatefulSet", "daemonset": "DaemonSet", "ds": "DaemonSet",
}

// chooseCluster returns the RaftCluster that --cluster names, or else the first that the sections' exports read.
func chooseCluster(env *command.Env, sections []*section) clusterReference {
	isNamed := func(sec *section) bool {
		return sec.use.export.Spec.Cluster.Name == env.Cmd.Flag("cluster").Value.String()
	}
	return sections[max(0, slices.IndexFunc(sections, isNamed))].use.export.Spec.Cluster
}

// connect reaches the store at --endpoint, or else a RaftCluster. It first gives the flags the meaning that they have
// in other commands, where -n is the RaftCluster's namespace. So they also suit the commands that go back.
func connect(ctx context.Context, env *command.Env, cluster clusterReference) (command.Conn, func(), error) {
	set := env.Cmd.Flags().Set
	if env.Changed("endpoint") {
		for _, flag := range env.GivenFlags("namespace", "context", "kubeconfig") {
			flag.Changed = false
		}
	} else if err := errors.Join(set("namespace", cluster.Namespace), set("cluster", cluster.Name)); err != nil {
		return command.Conn{}, nil, err
	}
	ctx, cancel, c, err := env.Connect(ctx)
	return command.Conn{Client: c, Ctx: ctx}, cancel, err
}

// show prints the sections that have something to say about FIELD, the newest first, and the rollback hint. k is nil if
// the command doesn't use Kubernetes.
func show(env *command.Env, k *kube, sections []*section, opts *options) error {
	sections = slices.DeleteFunc(sections, func(sec *section) bool {
		named := len(sec.Fields) + len(sec.Pending) + len(sec.Overridden) + len(sec.Uncertain)
		return opts.field != "" && sec.Unknown == "" && named == 0
	})
	if len(sections) == 0 {
		return fmt.Errorf("field %q %w in what %s gets from Conclave; omit it to list all fields",
			opts.field, kubectl.ErrNotFound, opts.target)
	}
	slices.SortStableFunc(sections, func(a, b *section) int { return cmp.Compare(b.newestChange(), a.newestChange()) })
	result := report{Sections: sections, WayBack: wayBack(env, k, sections)}
	for _, sec := range sections {
		if !env.Reveal && (sec.source.isSecret || sec.source.sensitive.Any()) {
			sec.hideValues()
		}
	}
	return env.Show(result, func() error { return env.PrintLines(result.lines(opts.field != "")) })
}
