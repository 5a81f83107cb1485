package node

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/audit"
	"github.com/conclave-dev/conclave/internal/identity"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// memoryPerCachedToken keeps the token cache near 1 % of the memory limit.
	memoryPerCachedToken = 32 << 10
	// auditFlushTimeout limits how long a blocked output delays a stop.
	auditFlushTimeout = 2 * time.Second
)

func (o Options) validateAccess() []error {
	var errs []error
	if o.InitialAccessMode != "" && !slices.Contains(accessModes, o.InitialAccessMode) {
		errs = append(errs, fmt.Errorf("initial-access-mode: %q is unknown; use open, report or enforced", o.InitialAccessMode))
	}
	if o.InitialAccessMode == access.Enforced && o.AdminTokenFile == "" && (o.OpsTLS == "" || o.ClientTLS == "") {
		errs = append(errs, fmt.Errorf("initial-access-mode: %s needs an admin to write the first rule; set admin-token-file", access.Enforced))
	}
	if !slices.Contains([]string{"", "allowed", "refused"}, strings.ToLower(o.PlaintextTokens)) {
		errs = append(errs, fmt.Errorf("plaintext-tokens: %q is unknown; use allowed or refused", o.PlaintextTokens))
	}
	return errs
}

// prepareCallers makes the parts that identify and audit clients.
func (n *node) prepareCallers() {
	o, c := &n.options, &n.certificates
	n.callers = identity.New(identity.Options{
		File: o.IdentityFile, AdminTokenFile: o.AdminTokenFile, OperatorTokenFile: o.OperatorTokenFile,
		ClusterID: c.cluster, UserCAs: c.client.CAs, AdminCAs: c.ops.CAs,
		PlaintextTokens: o.PlaintextTokens, HTTPS: o.ClientTLS != "",
		CachedTokens: int(o.MemoryLimit / memoryPerCachedToken), Logger: o.Logger,
	})
	out := o.Audit
	if out == nil {
		out = io.Discard
	}
	n.audit = audit.New(out, o.Name)
}

// startAudit writes the audit log until stop, which flushes it.
func (n *node) startAudit(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	flushed := make(chan struct{})
	go func() {
		defer close(flushed)
		n.audit.Run(ctx)
	}()
	return func() {
		cancel()
		select {
		case <-flushed:
		case <-time.After(auditFlushTimeout):
		}
	}
}
