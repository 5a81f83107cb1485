package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// errAnswerNo sets the exit status of can-i. It is not printed.
var errAnswerNo = errors.New("no")

func (s *session) whoamiCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "whoami [NAMESPACE]",
		Short:             "Show your identity, and your rights in a namespace or the whole store",
		Example:           "  conclave whoami pay --client-token-file token",
		Args:              asUsed,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel, c, err := s.connect(cmd)
			if err != nil {
				return err
			}
			defer cancel()
			me, err := c.WhoAmI(ctx, argument(args, 0))
			if err != nil {
				return err
			}
			return s.show(me, func() error { return s.showIdentity(me, argument(args, 0)) })
		},
	}
}

func (s *session) showIdentity(me *client.Identity, namespace string) error {
	mode := string(me.Mode)
	if namespace == "" && (me.Mode == access.Report || me.Mode == access.Enforced) {
		mode += " (the strictest in the store; some namespaces may be open)"
	}
	table := newTable(s.out) // an error stays until Flush
	for _, row := range [][2]string{
		{"Identity", me.Who}, {"Groups", strings.Join(me.Groups, ", ")}, {"Pod", me.Pod},
		{"Token ID", me.TokenID}, {"Expires", clockTime(me.Expires)}, {"Mode", mode},
	} {
		if row[1] != "" && row[1] != "-" {
			fmt.Fprintf(table, "%s:\t%s\n", row[0], row[1])
		}
	}
	for _, grant := range me.Grants {
		fmt.Fprintf(table, "Rights:\t%s\n", describeGrant(grant.May, grant.Keys))
	}
	switch {
	case len(me.Grants) > 0:
	case namespace == "":
		fmt.Fprintln(table, "Rights:\tnone on the whole store; pass a NAMESPACE to see those in it")
	default:
		fmt.Fprintln(table, "Rights:\tnone")
	}
	return table.Flush()
}

// describeGrant returns text like `read, write on "db/", "app.json"`.
func describeGrant(rights []access.Right, keys []string) string {
	var may, on []string
	for _, right := range rights {
		may = append(may, string(right))
	}
	for _, key := range keys {
		if key == "" {
			on = []string{"all keys"}
			break
		}
		on = append(on, fmt.Sprintf("%q", key))
	}
	return strings.Join(may, ", ") + " on " + strings.Join(on, ", ")
}

func (s *session) canICommand() *cobra.Command {
	var options client.CanIOptions
	var draft string
	cmd := &cobra.Command{
		Use:   "can-i RIGHT [NAMESPACE] [KEY]",
		Short: "Check whether the access rules allow an operation",
		Long: `Print yes, or print no and exit with status 7. The reason goes to standard error. The
answer follows the rules, even in a mode that doesn't enforce them.

RIGHT is read, write, rollback, schemas, settings or access. A KEY that ends in "/" is a
prefix. Omit KEY to ask about the whole namespace, and NAMESPACE to ask about the store.
--as and --policy need the right access.`,
		Example: `  conclave can-i write pay db/url
  conclave can-i read pay db/ --as serviceaccount:shop/checkout --policy draft.yaml`,
		Args:              asUsed,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			need := access.Need{Right: access.Right(tidyWord(args[0])), Namespace: argument(args, 1), Name: argument(args, 2)}
			need.Prefix = strings.HasSuffix(need.Name, "/")
			err := cmp.Or(access.CheckRight(need.Right), refuseEmpty(s.givenFlags("as", "policy")))
			if err == nil && draft != "" {
				options.Policy, err = s.readAccess(need.Namespace, draft)
			}
			if err != nil {
				return err
			}
			ctx, cancel, c, err := s.connect(cmd)
			if err != nil {
				return err
			}
			defer cancel()
			answer, err := c.CanI(ctx, need, options)
			if err != nil {
				return err
			}
			word, status := "no", errAnswerNo
			if answer.Allowed {
				word, status = "yes", nil
			}
			return cmp.Or(s.show(answer, func() error {
				_, err := fmt.Fprintln(s.out, word)
				if answer.Rule != "" {
					answer.Detail += ", by " + answer.Rule
				}
				fmt.Fprintln(s.err, answer.Detail)
				return err
			}), status)
		},
	}
	cmd.Flags().StringVar(&options.As, "as", "", "ask about this identity, such as token:ci")
	cmd.Flags().StringVar(&draft, "policy", "", "file with a draft of the access document, or - for standard input")
	return cmd
}

// argument returns an optional argument, or "".
func argument(args []string, at int) string {
	if at < len(args) {
		return args[at]
	}
	return ""
}
