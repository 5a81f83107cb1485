package command

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// completionTimeout limits the requests of one shell completion.
	completionTimeout = time.Second
	// completionItemsMax limits the keys that a completion offers.
	completionItemsMax = 100
)

// CompleteNames makes cmd complete the NAMESPACE in its usage line, and its release flags.
func CompleteNames(env *Env, cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if _, ok := f.Value.(*ReleaseName); ok {
			CompleteFlag(cmd, f.Name, CompleteRelease(env))
		}
	})
	words, completeOthers := strings.Fields(cmd.Use)[1:], cmd.ValidArgsFunction
	at := slices.IndexFunc(words, func(word string) bool { return strings.Trim(word, "[]") == "NAMESPACE" })
	if at < 0 {
		return
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, toComplete string) (
		offered []cobra.Completion, directive cobra.ShellCompDirective,
	) {
		if len(args) == at && words[at] == "NAMESPACE" {
			return completeNamespaces(env, cmd, toComplete), cobra.ShellCompDirectiveNoFileComp
		}
		if completeOthers != nil {
			offered, directive = completeOthers(cmd, args, toComplete)
		}
		if len(args) == at { // the namespace is optional, so the next argument may be meant
			offered = append(completeNamespaces(env, cmd, toComplete), offered...)
		}
		return offered, directive
	}
}

func completeNamespaces(env *Env, cmd *cobra.Command, toComplete string) (offered []cobra.Completion) {
	QueryForCompletion(env, cmd, func(ctx context.Context, c *client.Client) {
		// An error offers nothing.
		namespaces, _ := c.Namespaces(ctx, client.ReadOptions{Consistency: client.Local})
		for _, one := range namespaces {
			if strings.HasPrefix(one.Namespace, toComplete) {
				offered = append(offered, one.Namespace)
			}
		}
	})
	return offered
}

// CompleteRelease completes a release of the namespace in the first argument.
func CompleteRelease(env *Env) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, toComplete string) (
		offered []cobra.Completion, _ cobra.ShellCompDirective,
	) {
		if len(args) == 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		QueryForCompletion(env, cmd, func(ctx context.Context, c *client.Client) {
			// An error offers nothing.
			releases, _ := c.Releases(ctx, args[0], client.ReleaseOptions{
				ReadOptions: client.ReadOptions{Consistency: client.Local},
			})
			for _, one := range releases {
				if strings.HasPrefix(one.Name, toComplete) {
					offered = append(offered, one.Name)
				}
			}
		})
		return offered, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteKey completes the KEY of "NAMESPACE KEY", up to the next slash.
func (env *Env) CompleteKey(cmd *cobra.Command, args []string, toComplete string) (
	[]cobra.Completion, cobra.ShellCompDirective,
) {
	if len(args) != 1 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return keysUnder(env, cmd, args[0], toComplete)
}

// CompleteKeyAndFile completes "NAMESPACE KEY FILE".
func (env *Env) CompleteKeyAndFile(cmd *cobra.Command, args []string, toComplete string) (
	[]cobra.Completion, cobra.ShellCompDirective,
) {
	if len(args) == 2 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return env.CompleteKey(cmd, args, toComplete)
}

// CompleteSchema completes a prefix that has a schema.
func CompleteSchema(env *Env) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) (offered []cobra.Completion, _ cobra.ShellCompDirective) {
		if len(args) == 1 {
			QueryForCompletion(env, cmd, func(ctx context.Context, c *client.Client) {
				// An error offers nothing.
				schemas, _ := c.Schemas(ctx, args[0], client.ReadOptions{Consistency: client.Local})
				for _, one := range schemas {
					offered = append(offered, one.Prefix)
				}
			})
		}
		return offered, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompletePrefix completes the value of --prefix.
func (env *Env) CompletePrefix(cmd *cobra.Command, args []string, toComplete string) (
	[]cobra.Completion, cobra.ShellCompDirective,
) {
	if len(args) == 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return keysUnder(env, cmd, args[0], toComplete)
}

// keysUnder completes a key of the namespace up to the next slash.
func keysUnder(env *Env, cmd *cobra.Command, namespace, toComplete string) (
	offered []cobra.Completion, _ cobra.ShellCompDirective,
) {
	directive := cobra.ShellCompDirectiveNoFileComp
	QueryForCompletion(env, cmd, func(ctx context.Context, c *client.Client) {
		page, err := c.List(ctx, namespace, client.ListOptions{
			ReadOptions: client.ReadOptions{Consistency: client.Local}, Prefix: toComplete,
			Delimiter: "/", Limit: completionItemsMax,
		})
		if err != nil {
			return
		}
		offered = page.Prefixes // The user keeps typing after a prefix, so the shell must not add a space.
		if len(offered) > 0 {
			directive |= cobra.ShellCompDirectiveNoSpace
		}
		for _, entry := range page.Entries {
			offered = append(offered, entry.Key)
		}
	})
	return offered, directive
}

// QueryForCompletion calls ask with a client and a short deadline. It does nothing if it can't connect quickly.
func QueryForCompletion(env *Env, cmd *cobra.Command, ask func(context.Context, *client.Client)) {
	env.Cmd = cmd
	if env.kubeRequested() {
		return // kubectl is too slow for a completion, and may prompt for a login
	}
	if err := env.ApplyContext(); err != nil {
		return
	}
	if err := env.logIn(); err != nil {
		return
	}
	transport, err := env.Transport()
	if err != nil {
		return
	}
	c, err := env.Login.newClient(client.Options{Endpoints: env.Endpoints, HTTPClient: &http.Client{Transport: transport},
		AttemptTimeout: completionTimeout / time.Duration(max(1, len(env.Endpoints))), Attempts: len(env.Endpoints)})
	if err != nil {
		return
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
	defer cancel()
	ask(ctx, c)
}
