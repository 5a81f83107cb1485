package command

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/pkg/client"
)

// ForceFlag adds --force to a command whose change a node may refuse as harmful.
func ForceFlag(env *Env, cmd *cobra.Command) {
	cmd.Flags().BoolVar(&env.Force, "force", false, "make the change although it may harm readers; history records that")
}

// RecordForce returns a context whose writes record that --force has overridden a rule that only the command knows.
func (env *Env) RecordForce(ctx context.Context) context.Context {
	reason := strings.TrimSpace(remedy.ForcedMark + " " + env.reason)
	return client.WithReason(ctx, strings.ToValidUTF8(reason[:min(len(reason), client.MaxReasonBytes)], ""))
}

// harmLines lists the harms of a rejection.
func harmLines(harms []client.Harm) string {
	var text strings.Builder
	for _, harm := range harms {
		text.WriteString("  " + escapeLine(harm.Message) + "\n")
	}
	return text.String()
}

// harmAdvice lists the harms of a rejection, and says how to override it.
func harmAdvice(called *cobra.Command, harms []client.Harm) string {
	var text strings.Builder
	text.WriteString(harmLines(harms))
	breaks := func(rule string) bool {
		return slices.ContainsFunc(harms, func(harm client.Harm) bool { return harm.Rule == rule })
	}
	if called.Flag("skip-syntax") != nil && breaks(remedy.RuleSyntax) {
		text.WriteString("If a file is a template, name it in --skip-syntax. ")
	}
	if breaks(remedy.RuleSchema) {
		text.WriteString("A rollout can't override a schema, so change the schema if it is wrong. ")
	}
	return text.String() + remedies[client.CodeHarmful]
}
