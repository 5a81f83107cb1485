package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// nodeCommand returns a command that acts on one node. name points to the value of --name, the cluster's name.
func nodeCommand(name *string, use, short string, do func(node, context.Context) error) *cobra.Command {
	return &cobra.Command{
		Use:   use,
		Short: short,
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			nodes, err := findNodes(*name, args)
			if err != nil {
				return err
			}
			return do(nodes[0], cmd.Context())
		},
	}
}

// clusterCommand returns a command that acts on the running cluster.
func clusterCommand(name *string, use, short string, do func(*cluster, context.Context) error) *cobra.Command {
	return &cobra.Command{
		Use:   use,
		Short: short,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkRoot(); err != nil {
				return err
			}
			c, err := openCluster(*name)
			if err != nil {
				return err
			}
			return do(c, cmd.Context())
		},
	}
}

// pairCommand returns a command that acts on two different nodes.
func pairCommand(name *string, use, short string, do func(a node, ctx context.Context, b node) error) *cobra.Command {
	return &cobra.Command{
		Use:   use,
		Short: short,
		Args:  cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			nodes, err := findNodes(*name, args)
			if err != nil {
				return err
			}
			if nodes[0].number == nodes[1].number {
				return fmt.Errorf("%s is one node; want two", nodes[0].hostname())
			}
			return do(nodes[0], cmd.Context(), nodes[1])
		},
	}
}

// findNodes returns the running cluster's nodes with the given numbers.
func findNodes(name string, numbers []string) ([]node, error) {
	if err := checkRoot(); err != nil {
		return nil, err
	}
	c, err := openCluster(name)
	if err != nil {
		return nil, err
	}
	var nodes []node
	for _, number := range numbers {
		n, err := c.node(number)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// launchCommand returns the hidden command that starts a process in a cgroup and namespaces. See cluster.launch.
func launchCommand() *cobra.Command {
	var spec processSpec
	cmd := &cobra.Command{
		Use:    "_launch -- COMMAND...",
		Hidden: true,
		RunE: func(_ *cobra.Command, args []string) error {
			spec.argv = args
			return spec.enterAndExec()
		},
	}
	cmd.Flags().StringVar(&spec.group, "group", "", "cgroup")
	cmd.Flags().StringVar(&spec.netns, "netns", "", "network namespace")
	cmd.Flags().StringArrayVar(&spec.binds, "bind", nil, "FROM:TO")
	return cmd
}

// superviseCommand returns the hidden command that acts as a node's init process. See node.supervise.
func superviseCommand(name *string) *cobra.Command {
	return &cobra.Command{
		Use:    "_node N",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			nodes, err := findNodes(*name, args)
			if err != nil {
				return err
			}
			return nodes[0].supervise(cmd.Context())
		},
	}
}

// printEnv prints the value of one variable, or all variables as shell export statements.
func printEnv(out io.Writer, env map[string]string, only []string) error {
	if len(only) == 1 {
		value, ok := env[only[0]]
		if !ok {
			return fmt.Errorf("no variable %s; there are %s", only[0], strings.Join(slices.Sorted(maps.Keys(env)), ", "))
		}
		_, err := fmt.Fprintln(out, value)
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		quoted := strings.ReplaceAll(env[name], "'", `'\''`)
		if _, err := fmt.Fprintf(out, "export %s='%s'\n", name, quoted); err != nil {
			return err
		}
	}
	return nil
}
