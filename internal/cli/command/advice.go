package command

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file chooses the advice that is printed below an error. In its texts, {conclave} stands for the program's
// name and {command} for the failed command.

// Hints are a command's own advice for its errors. A key is a constant below, or a client.Code
// whose general remedy the text replaces.
type Hints map[client.Code]string

const (
	// OnConflict is the advice after a failed condition.
	OnConflict client.Code = "conflict"
	// ReadCommand is the command that displays the data being changed, such as "schema list NAMESPACE".
	ReadCommand client.Code = "read command"
	// BelowFloor follows the general advice after a pruned revision. It says what can still be done there.
	BelowFloor client.Code = "below the floor"
)

// WithHints gives hints to cmd and its subcommands, and returns cmd.
func WithHints(cmd *cobra.Command, hints Hints) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	for name, text := range hints {
		cmd.Annotations[string(name)] = text
	}
	return cmd
}

// hint returns the named hint of cmd or of its nearest parent that has one.
func hint(cmd *cobra.Command, name client.Code) string {
	for ; cmd != nil; cmd = cmd.Parent() {
		if text := cmd.Annotations[string(name)]; text != "" {
			return text
		}
	}
	return ""
}

// Advice returns the next step to suggest after a command has failed. It returns "" if it has nothing to add to
// the error.
func Advice(env *Env, called *cobra.Command, err error) string {
	var failure *client.Error
	var text string
	switch {
	case errors.As(err, &failure):
		text = failureAdvice(env, called, failure)
	case env.Advise != nil:
		text = env.Advise(err)
	}
	if proxy := env.proxyAdvice(err); proxy != "" {
		text = strings.TrimSpace(proxy + "\n" + text)
	}
	pairs := placeholders(called)
	pairs = append(pairs, "{conclave}", env.ProgramName(), "{command}", called.CommandPath())
	return strings.NewReplacer(pairs...).Replace(text)
}

// placeholders returns pairs for strings.NewReplacer that replace NAMESPACE, KEY and CHANNEL with the arguments of the
// failed command, so that the user can paste its advice. After "get pay db/url", "history NAMESPACE KEY" becomes
// "history pay db/url".
func placeholders(called *cobra.Command) (pairs []string) {
	usage := strings.Fields(called.Use) // such as "get NAMESPACE KEY"
	if len(usage) == 0 {
		return nil
	}
	names := usage[1:] // names[i] stands for args[i]
	args := called.Flags().Args()
	// An argument that starts with a dash keeps its placeholder, because it would be pasted as a flag.
	canPaste := func(i int) bool { return i < len(args) && !strings.HasPrefix(args[i], "-") }

	for i, name := range names {
		if name == "[NAMESPACE]" && len(args) < len(names) {
			// The user omitted the optional namespace, so the advice omits it too.
			return append(pairs, " [NAMESPACE]", "")
		}
		if !canPaste(i) {
			continue
		}
		arg := " " + ShellWord(args[i])
		switch name {
		case "[NAMESPACE]":
			pairs = append(pairs, " [NAMESPACE]", arg, " NAMESPACE", arg)
		case "NAMESPACE":
			if i == 0 && len(names) > 1 && (names[1] == "KEY" || names[1] == "CHANNEL") && canPaste(1) {
				// The longer text comes first, because the Replacer tries the pairs in order.
				pairs = append(pairs, " NAMESPACE "+names[1], arg+" "+ShellWord(args[1]))
			}
			pairs = append(pairs, " NAMESPACE", arg)
		}
	}
	return pairs
}

// failureAdvice returns the advice for a failed request to the client port. The first matching case wins. In
// particular, a write that may have been applied (client.Unknown) must get advice on how to settle it, and not
// the later advice on connecting or trying again.
func failureAdvice(env *Env, called *cobra.Command, failure *client.Error) string {
	switch {
	case Denied(failure) && failure.Outcome == client.Rejected:
		return deniedAdvice(env, failure)
	case errors.Is(failure, client.ErrChanged):
		return conflictAdvice(called, failure)
	case failure.Outcome == client.Unknown:
		// A retry may have been refused, and Message omits the causes of a rejection.
		return violationLines(failure.Violations) + harmLines(failure.Harms) + settleWriteAdvice(env, called)
	// This precedes the next case, because the error may come from a watch's event, which has no status.
	case failure.Code == client.CodePruned:
		return rejectionAdvice(called, failure)
	case failure.Status == 0:
		return noResponseAdvice(env, failure)
	case failure.RetryAfter > 0:
		return fmt.Sprintf("Try again in %v. %s", failure.RetryAfter, rejectionAdvice(called, failure))
	}
	return rejectionAdvice(called, failure)
}

// conflictAdvice returns the advice for a write whose condition failed.
func conflictAdvice(called *cobra.Command, failure *client.Error) string {
	if text := hint(called, OnConflict); text != "" {
		return text
	}
	canSuggestIfMatch := failure.CurrentRevision != 0 && called.Flag("if-match") != nil
	if !canSuggestIfMatch {
		return "The condition failed. " + readBeforeRetryAdvice(called)
	}
	return fmt.Sprintf("The current revision is %d. Read it, then retry with --if-match %[1]d", failure.CurrentRevision)
}

// settleWriteAdvice returns the advice for a write that may have been applied.
func settleWriteAdvice(env *Env, called *cobra.Command) string {
	if env.Resumable {
		return "" // The error already says to run the command again.
	}
	keyFlag := called.Flag("idempotency-key")
	if keyFlag == nil {
		return readBeforeRetryAdvice(called)
	}
	// A generated key is stored in the flag's variable too, so compare the two.
	userGaveKey := keyFlag.Changed && keyFlag.Value.String() != env.generatedKey
	return unknownOutcomeAdvice(env, userGaveKey)
}

// noResponseAdvice returns the advice for a request that got no HTTP response.
func noResponseAdvice(env *Env, failure *client.Error) string {
	switch {
	case errors.As(failure, new(*tls.CertificateVerificationError)):
		return CheckCA
	case env.Kube.Tunnel != nil:
		return env.Kube.Advice()
	case errors.Is(failure, context.DeadlineExceeded):
		return fmt.Sprintf("No response from %s within %v. Wait longer with --timeout, or choose another node with --endpoint.",
			endpointList(env), env.Timeout)
	}
	return fmt.Sprintf("Does a node serve clients at %s? Set the address with --endpoint or CONCLAVE_ENDPOINT.", endpointList(env))
}

// rejectionAdvice returns the advice for a request that certainly had no effect. The first matching case wins,
// and the general remedy for the error's code comes last.
func rejectionAdvice(called *cobra.Command, failure *client.Error) string {
	remedy := remedies[failure.Code]
	switch {
	case failure.Code == client.CodeSchema:
		return violationLines(failure.Violations) + cmp.Or(typeHint(called), remedy)
	case failure.Code == client.CodeHarmful:
		return harmAdvice(called, failure.Harms)
	// A restore or recovery may have lost the revision in --min-revision. The command's hint for pruned history,
	// in the next case, wouldn't help with that.
	case failure.Code == client.CodePruned && failure.Cause == client.CauseSessionLost:
		return "Run the command without --min-revision."
	case hint(called, failure.Code) != "":
		return hint(called, failure.Code)
	case failure.Code == client.CodePruned:
		return prunedAdvice(called, failure)
	// The member that responded may be too old to know the requested feature level.
	case failure.Code == "invalid_settings" && called.Flags().Changed("feature-level"):
		return remedies[client.CodeInvalid] + "\n" + remedies[client.CodeFeatureLevel]
	case errors.Is(failure, client.CodeInvalid):
		return remedies[client.CodeInvalid]
	case failure.Retryable, errors.Is(failure, context.DeadlineExceeded):
		return cmp.Or(remedy, useOtherNodes)
	// A response without a code isn't from a node's client port. A 413 or a redirect comes from a proxy.
	case failure.Code == "" && (failure.Status == http.StatusRequestEntityTooLarge || failure.Status/100 == 3):
		return "" // the error names the proxy's setting or target
	case failure.Code == "":
		return checkEndpoint
	}
	return remedy
}

// prunedAdvice returns the advice for a request whose revision is pruned.
func prunedAdvice(called *cobra.Command, failure *client.Error) string {
	advice := remedies[client.CodePruned]
	if failure.OldestRevision != 0 {
		advice = fmt.Sprintf("The oldest readable revision is %d. %s", failure.OldestRevision, advice)
	}
	if more := hint(called, BelowFloor); more != "" {
		advice += "\n" + more
	}
	return advice
}

// readBeforeRetryAdvice names the command that shows what a failed command tried to change.
func readBeforeRetryAdvice(called *cobra.Command) string {
	return "Read the current state before you write again: {conclave} " + cmp.Or(hint(called, ReadCommand),
		"list NAMESPACE")
}

// violationLines returns one line for each schema violation.
func violationLines(violations []client.Violation) string {
	var lines []string
	for _, v := range violations {
		at := cmp.Or(v.Pointer, "the whole value")
		if v.Key != "" {
			at = v.Key + ": " + at
		}
		lines = append(lines, fmt.Sprintf("  %s: %s\n", escapeLine(at), escapeLine(v.Message)))
	}
	return strings.Join(lines, "")
}

// typeHint suggests --type for a --value that was sent as text.
func typeHint(called *cobra.Command) string {
	valueFlag, typeFlag := called.Flag("value"), called.Flag("type")
	gaveValue := valueFlag != nil && valueFlag.Changed
	canAddType := typeFlag != nil && !typeFlag.Changed
	if !gaveValue || !canAddType {
		return ""
	}
	return "The value was sent as text. If it is JSON, add --type application/json"
}

// endpointList names the endpoints.
func endpointList(env *Env) string { return strings.Join(env.Endpoints, ", ") }
