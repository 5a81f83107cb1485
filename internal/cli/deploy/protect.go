package deploy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/protect"
)

type protectOptions struct {
	settings         protect.Settings
	file, out, check string
	force            bool
}

// ProtectCommand returns the command "protect".
func ProtectCommand(env *command.Env) *cobra.Command {
	o := &protectOptions{file: "-"}
	cmd := &cobra.Command{
		Use:   "protect [FILE]",
		Short: "Generate the resources and the patch that protect an existing chart",
		Long: `Read an application's manifests from FILE or standard input, and write a folder with
resources that roll out its ConfigMaps, and a patch that points its pods at the exported
copies. The command contacts no cluster. It prints a line for each workload, and the next steps.

You may edit the files. The command replaces an edited file only with --force.
Here, -n is the application's Kubernetes namespace; the default is that of the manifests.

--check writes nothing. If the manifests need other resources or another patch than the folder
was generated with, it prints the difference and exits with status 1.`,
		Example: `  helm template web ./chart -n shop | conclave protect --raftcluster default/cfg --name web --out conclave/
  helm template web ./chart -n shop | conclave protect --check conclave/`,
		RunE: command.RunE(env, runProtect, o, &o.file),
	}
	flags := cmd.Flags()
	flags.StringVar(&o.settings.RaftCluster, "raftcluster", "", "RaftCluster that stores the keys, as `[NAMESPACE/]NAME`")
	flags.StringVar(&o.settings.Name, "name", "", "name of the ConfigSet, the ConfigChannel and their prefix")
	flags.StringSliceVar(&o.settings.Skip, "skip", nil, "comma-separated `NAMES` of ConfigMaps to leave unprotected")
	flags.StringVar(&o.out, "out", "", "`FOLDER` to write")
	flags.BoolVar(&o.force, "force", false, "replace edited files")
	flags.StringVar(&o.check, "check", "", "`FOLDER` to compare with the manifests")
	for _, name := range []string{"raftcluster", "name", "skip", "out", "force"} {
		cmd.MarkFlagsMutuallyExclusive("check", name)
	}
	return cmd
}

func runProtect(_ context.Context, env *command.Env, o *protectOptions) error {
	env.WarnIgnored("protect contacts no cluster", "endpoint", "cluster", "context", "kubeconfig", "service-account", "timeout")
	settings, err := o.chooseSettings(env)
	if err != nil {
		return err
	}
	if o.file == "-" && command.IsTerminal(env.Stdin) {
		return errors.New("the manifests are missing; name a FILE, or pipe in the output of helm template or kubectl kustomize")
	}
	in, err := env.ReadInput(o.file, "manifests", protect.MaxInputBytes)
	if err != nil {
		return err
	}
	manifests, err := protect.Read(in.Name, in.Data)
	if err != nil {
		return err
	}
	plan, err := protect.NewPlan(manifests, settings)
	if err != nil {
		return err
	}
	env.Connected = true
	if o.check != "" {
		return checkFolder(env, plan, o.check)
	}
	if err := plan.Write(o.out, o.force); err != nil {
		return err
	}
	for _, warning := range plan.Warnings {
		env.Warnf("%s", warning)
	}
	return env.Show(plan.Findings, func() error {
		for _, finding := range plan.Findings {
			fmt.Fprintln(env.Stdout, finding)
		}
		_, err := fmt.Fprint(env.Stdout, nextSteps(plan, o.out, env.ProgramName()))
		return err
	})
}

func (o *protectOptions) chooseSettings(env *command.Env) (protect.Settings, error) {
	if o.check != "" {
		env.WarnIgnored("--check uses the flags that the folder was generated with", "namespace")
		return protect.ReadSettings(o.check)
	}
	settings := o.settings
	if o.out == "" {
		return settings, errors.New("name a folder with --out or --check")
	}
	settings.Namespace = env.Kubectl().Namespace
	return settings, settings.Validate()
}

func checkFolder(env *command.Env, plan *protect.Plan, dir string) error {
	drift, err := plan.Check(dir)
	if err != nil {
		return err
	}
	for _, path := range drift.Edited {
		env.Notef("the edits in %s aren't checked", path)
	}
	if drift.Diff == "" {
		return env.ShowLine(drift, dir, "fits the manifests")
	}
	err = env.Show(drift, func() error {
		_, err := fmt.Fprint(env.Stdout, drift.Diff)
		return err
	})
	if err != nil {
		return err
	}
	s := plan.Settings
	flags := fmt.Sprintf("--raftcluster %s --name %s --out %s%s", s.RaftCluster, s.Name, command.ShellWord(dir), namespaceFlag(s.Namespace))
	if len(s.Skip) > 0 {
		flags += " --skip " + command.ShellWord(strings.Join(s.Skip, ","))
	}
	return fmt.Errorf("the manifests have outgrown %s; pipe them into: %s protect %s", dir, env.ProgramName(), flags)
}

func namespaceFlag(namespace string) string {
	if namespace == "" {
		return ""
	}
	return " -n " + namespace
}

const steps = `
{cluster}
To move in, while the application runs:
  kubectl apply -f {resources}
  kubectl wait --for=condition=Ready -f {resources} --timeout=3m
If that times out, this shows why:
  kubectl get -f {resources} -o wide
Then add the patch, and keep it in every later deployment:
  Helm 3              helm upgrade ... --post-renderer {script}
  Helm 4              helm plugin install {folder} && helm upgrade ... --post-renderer conclave-{name}
  kustomize, Argo CD  list {folder} under components
  Flux's HelmRelease  copy {flux} into its spec
The ConfigMaps change in place, so your deploy tool gets no verdict. After each change, run:
  {program} wait configset/{name}{namespace} --timeout 30m
To move out, deploy without the patch, wait for the new pods, and run:
  kubectl delete -f {resources} --wait=false
  kubectl delete configmap {copies}{namespace}
`

func nextSteps(plan *protect.Plan, dir, program string) string {
	path := func(file string) string {
		joined := filepath.Join(dir, file)
		if filepath.IsLocal(joined) {
			joined = "./" + joined // Helm would look for a bare name in PATH.
		}
		return command.ShellWord(joined)
	}
	var copies []string
	for _, export := range plan.Exports {
		copies = append(copies, export.Name)
	}
	return strings.NewReplacer(
		"{resources}", path(protect.ResourcesFile), "{script}", path(protect.ScriptFile), "{flux}", path(protect.FluxFile),
		"{folder}", path(""), "{name}", plan.Settings.Name, "{namespace}", namespaceFlag(plan.Namespace),
		"{copies}", strings.Join(copies, " "), "{program}", program, "{cluster}", clusterNote(plan),
	).Replace(steps)
}

// clusterNote says what the resources expect of the RaftCluster, which the command can't check.
func clusterNote(plan *protect.Plan) string {
	cluster := plan.Settings.Cluster()
	if cluster.Namespace == "" || cluster.Namespace == plan.Namespace {
		return fmt.Sprintf("RaftCluster %[1]s must be in the application's namespace. If it isn't, pass --raftcluster NAMESPACE/%[1]s.", cluster.Name)
	}
	return fmt.Sprintf("RaftCluster %s must allow the application's namespace in spec.configFrom.namespaces.", plan.Settings.RaftCluster)
}
