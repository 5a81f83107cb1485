package node

import (
	"context"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// Contacts implements opsapi.Node. It returns which members the leader hears from, and is empty on other nodes.
// A long poll calls it ten times a second, so it builds only the part of the status that admin.ContactsOf reads.
func (o operations) Contacts(ctx context.Context) (admin.Contacts, error) {
	if o.lifecycleState() == admin.StateStopping {
		// An open long poll would delay the shutdown of the operations port.
		return admin.Contacts{}, o.replicaProblem(replica.ErrStopping)
	}
	running := o.replicator.Replica.Load()
	if running == nil || running.Leader() != o.self.ID {
		return admin.Contacts{}, nil
	}
	core, err := running.Status(ctx)
	if err != nil {
		return admin.Contacts{}, o.replicaProblem(err)
	}
	status := admin.Status{
		Name:                     o.self.Name,
		Role:                     core.Role.String(),
		ElectionTimeoutMaxMillis: o.options.ElectionTimeoutMax.Milliseconds(),
	}
	for _, member := range core.Membership.Members {
		status.Members = append(status.Members, memberStatus(&core, member))
	}
	return admin.ContactsOf(&status), nil
}
