package members

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// advice says what to do about the error of a members command.
func advice(env *command.Env, err error) string {
	// Each of these is nil unless err wraps an error of its type.
	problem, _ := errors.AsType[*admin.Problem](err)
	noLeader, _ := errors.AsType[*noLeaderError](err)
	member, _ := errors.AsType[*MemberError](err)
	list := env.ProgramName() + " members list"
	switch {
	case errors.As(err, new(*severalClustersError)):
		return "See each node's cluster with: " + list + " --ops URL"
	case errors.As(err, new(*DivergedError)):
		return "Stop the nodes in the minority, keep every data directory, and report a bug: equal logs must give equal states."
	case errors.Is(err, errNotCompared):
		return "Run members verify again. Nodes of different versions may have no comparable state hashes."
	case errors.As(err, new(*UnknownOutcomeError)), problem != nil && problem.Outcome == admin.OutcomeUnknown:
		return "The change may have been applied, or may still be. Check before you retry: " + list
	case noLeader != nil && noLeader.leader != "":
		return fmt.Sprintf("Add the operations URL of %s to --ops or CONCLAVE_OPS.", noLeader.leader)
	case noLeader != nil:
		return "A majority of the voters must run and reach each other. Start the stopped nodes, and list all nodes in --ops."
	case member != nil && member.Missing:
		return "List the members with: " + list
	case problem != nil && problem.Retryable:
		return "Try again in a moment. " + cmp.Or(memberRemedies[problem.Code], command.CheckMembers)
	case problem != nil:
		return cmp.Or(memberRemedies[problem.Code], command.CheckMembers)
	case member != nil:
		return command.CheckMembers
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return command.CheckCA
	case env.Kube.Tunnel != nil:
		return env.Kube.Advice()
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("No response within %v. Wait longer with --timeout, or choose other nodes with --ops.", env.Timeout)
	default:
		return "Check that the nodes run, and set their operations URLs with --ops or CONCLAVE_OPS."
	}
}

// memberRemedies has the remedy for each error code of the operations port. Other codes get CheckMembers.
var memberRemedies = map[string]string{
	"unauthorized":            "Pass this cluster's admin token with --admin-token-file or CONCLAVE_ADMIN_TOKEN.",
	"not_found":               "Set --ops to the operations ports of the nodes.",
	"credentials_unavailable": "Check the node's log and its --admin-token-file.",
	"managed":                 "Change spec.replicas in the RaftCluster instead.",
	"invalid":                 command.CheckArguments,
	"malformed":               command.CheckArguments,
	"not_leader":              "List all nodes in --ops.",
	"no_cluster":              "Start all nodes of --initial-peers, or add this one with: {conclave} members add --node URL",
	"already_member":          "Remove the old member first: {conclave} members remove ID --yes",
	"too_many_members":        "Remove a member first: {conclave} members remove NAME --yes",
	"last_voter":              "Add another voter first: {conclave} members add --node URL --promote",
	"would_lose_quorum":       "Start or remove the unreachable voters first. " + command.CheckMembers,
	"transfer_failed":         "Choose another voter: {conclave} members transfer NAME",
	"damaged":                 "If the other members are healthy, replace this one. See: {conclave} members add --help",
	"too_slow":                command.WaitLonger,
	"not_caught_up":           command.WaitLonger,
	"change_pending":          command.WaitLonger,
	"busy":                    "Wait for the running verification, then repeat: {command}",
}
