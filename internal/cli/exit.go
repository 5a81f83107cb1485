package cli

import (
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/backup/repository"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/kubectl"
	"github.com/conclave-dev/conclave/internal/cli/login"
	"github.com/conclave-dev/conclave/internal/cli/members"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/client"
)

// Exit statuses. The root command's help lists them.
const (
	exitOK        = 0
	exitFailure   = 1
	exitUsage     = 2
	exitNotFound  = 3
	exitChanged   = 4
	exitUnknown   = 5
	exitDamaged   = 6
	exitDenied    = 7
	exitWithdrawn = 8
)

// exitStatus maps an error to an exit status. run handles errors in the arguments before it calls exitStatus.
func exitStatus(err error) int {
	failure, fromClientPort := errors.AsType[*client.Error](err)
	problem, fromOpsPort := errors.AsType[*admin.Problem](err)
	member, isMemberError := errors.AsType[*members.MemberError](err)
	_, hasDiverged := errors.AsType[*members.DivergedError](err)
	_, isOutcomeUnknown := errors.AsType[*members.UnknownOutcomeError](err)

	// The first match wins.
	switch {
	case errors.Is(err, command.ErrUsage):
		return exitUsage
	case errors.Is(err, repository.ErrNotFound), errors.Is(err, kubectl.ErrNotFound):
		return exitNotFound
	case errors.Is(err, backup.ErrDamaged), hasDiverged, fromOpsPort && problem.Code == "damaged":
		return exitDamaged
	case isOutcomeUnknown, fromOpsPort && problem.Outcome == admin.OutcomeUnknown:
		return exitUnknown
	case isMemberError && member.Missing, fromOpsPort && problem.Code == "not_member":
		return exitNotFound
	case fromOpsPort && problem.Code == admin.CodeMembershipChanged:
		return exitChanged
	case errors.Is(err, client.ErrNotFound), errors.Is(err, client.CodeNoRelease), errors.Is(err, client.CodeNoChannel):
		return exitNotFound
	case errors.Is(err, client.ErrChanged), errors.Is(err, client.CodeReleaseExists):
		return exitChanged
	case fromClientPort && failure.Outcome == client.Unknown:
		return exitUnknown
	case errors.Is(err, client.CodeHarmful):
		return exitUsage
	case command.Denied(err), errors.Is(err, kubectl.ErrForbidden), errors.Is(err, login.ErrEnded):
		return exitDenied
	}
	return exitFailure
}

// exitUnavailable is the status of an agent that can't start because the store is unavailable. It is EX_TEMPFAIL
// of sysexits.h.
const exitUnavailable = 75

// exitError ends a command with a status and no further message.
type exitError int

func (e exitError) Error() string { return fmt.Sprintf("exit status %d", int(e)) }
