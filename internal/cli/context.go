package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

func contextCommand(env *command.Env) *cobra.Command {
	sub := func(use, short, example string, run func(*command.Env, *command.Contexts, string) error) *cobra.Command {
		return &cobra.Command{
			Use:     use,
			Short:   short,
			Long:    short + ".",
			Example: "  conclave context " + example,
			RunE: func(cmd *cobra.Command, _ []string) error {
				saved, err := env.ReadContexts()
				if err != nil {
					return err
				}
				return run(env, saved, cmd.Flags().Arg(0))
			},
		}
	}
	return command.Group(&cobra.Command{
		Use:   "context",
		Short: "Save a cluster's endpoints, CA and token file under a name",
		Long: `Commands use the context that CONCLAVE_CONTEXT names, or else the current one. Flags and
variables win. If one of them names the cluster, the context isn't used at all. Commands
with --ops and "kubectl conclave" use none, and --context names a kubeconfig context.
A command warns if it goes to another cluster than the context's. "context set" replaces
the whole context, and names the settings that it drops.`,
		Example: "  conclave context use prod\n  CONCLAVE_CONTEXT=staging conclave log",
	},
		sub("set NAME", "Save --endpoint, --ca, --cert, --cert-key and --client-token-file as a context",
			"set prod --endpoint https://cfg:8443 --ca ca.crt", setContext),
		sub("use NAME", "Make a context the current one", "use prod", useContext),
		sub("list", "List the contexts, and mark the selected one", "list", listContexts),
		sub("delete NAME", "Delete a context", "delete prod", deleteContext))
}

// setContext saves the connection flags under name, and replaces any context of that name.
func setContext(env *command.Env, saved *command.Contexts, name string) error {
	if name == "" || strings.ContainsAny(name, " \t\r\n") || !env.Changed("endpoint") {
		return errors.New("a context needs a NAME without spaces, and --endpoint")
	}
	if given := env.GivenFlags("admin-token-file", "token-file", "admin", "cluster", "namespace",
		"context", "kubeconfig", "service-account"); len(given) > 0 {
		return fmt.Errorf("a context can't hold --%s; name a token with --client-token-file", given[0].Name)
	}
	// The client is only created to validate the URLs.
	c, err := client.New(client.Options{Endpoints: env.Endpoints})
	if err != nil {
		return fmt.Errorf("--endpoint: %w", err)
	}
	c.Close()
	next := command.SavedContext{Name: name, Endpoints: env.Endpoints}
	for flag, path := range map[string]*string{
		"ca":                &next.CA,
		"cert":              &next.Cert,
		"cert-key":          &next.CertKey,
		"client-token-file": &next.TokenFile,
	} {
		if !env.Changed(flag) {
			continue
		}
		*path, err = filepath.Abs(command.TrimPath(env.Cmd.Flag(flag).Value.String()))
		if info, statErr := os.Stat(*path); err != nil || statErr != nil || !info.Mode().IsRegular() {
			// The error doesn't quote the value, which may be a token that was passed by mistake.
			return fmt.Errorf("--%s: expected the name of an existing file", flag)
		}
	}
	dropped := droppedSettings(next, saved)
	if len(dropped) > 0 {
		env.Warnf("this replaces the context %q, and drops %s; to keep a setting, pass it again",
			name, strings.Join(dropped, ", "))
	}
	saved.Contexts = slices.DeleteFunc(saved.Contexts, func(c command.SavedContext) bool { return c.Name == name })
	saved.Contexts = append(saved.Contexts, next)
	if saved.Current != name {
		env.Notef("select it with: conclave context use %s", command.ShellWord(name))
	}
	return saved.Write()
}

// droppedSettings returns, as flags, the settings that are lost if next replaces the saved context of the same
// name.
func droppedSettings(next command.SavedContext, saved *command.Contexts) (flags []string) {
	at, err := saved.Find(next.Name)
	if err != nil {
		return nil
	}
	old := saved.Contexts[at]
	for _, endpoint := range old.Endpoints {
		if !slices.Contains(next.Endpoints, endpoint) {
			flags = append(flags, "--endpoint "+command.ShellWord(endpoint))
		}
	}
	for _, file := range []struct{ flag, old, next string }{
		{"ca", old.CA, next.CA},
		{"cert", old.Cert, next.Cert},
		{"cert-key", old.CertKey, next.CertKey},
		{"client-token-file", old.TokenFile, next.TokenFile},
	} {
		if file.old != "" && file.next == "" {
			flags = append(flags, "--"+file.flag+" "+command.ShellWord(file.old))
		}
	}
	return flags
}

func useContext(env *command.Env, saved *command.Contexts, name string) error {
	if _, err := saved.Find(name); err != nil {
		return err
	}
	for _, variable := range []string{"CONCLAVE_ENDPOINT", "CONCLAVE_CONTEXT"} {
		if env.Getenv(variable) != "" {
			env.Warnf("%s wins over the current context; unset it", variable)
		}
	}
	saved.Current = name
	return saved.Write()
}

func listContexts(env *command.Env, saved *command.Contexts, _ string) error {
	return command.ShowTable(env, "SELECTED\tNAME\tENDPOINTS", saved.Contexts, func(c command.SavedContext) string {
		mark := ""
		if c.Name == cmp.Or(env.Getenv("CONCLAVE_CONTEXT"), saved.Current) && env.Getenv("CONCLAVE_ENDPOINT") == "" {
			mark = "*"
		}
		return mark + "\t" + c.Name + "\t" + strings.Join(c.Endpoints, ",")
	})
}

func deleteContext(env *command.Env, saved *command.Contexts, name string) error {
	at, err := saved.Find(name)
	if err != nil {
		return err
	}
	saved.Contexts = slices.Delete(saved.Contexts, at, at+1)
	if saved.Current == name {
		saved.Current = ""
		env.Notef("no context is current now, so commands go to %s; select one with: conclave context use NAME", env.ClusterName())
	}
	return saved.Write()
}
