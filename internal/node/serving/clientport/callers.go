package clientport

import (
	"context"
	"io"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/audit"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
)

const (
	// memoryPerCachedToken keeps the token cache near 1 % of the memory limit.
	memoryPerCachedToken = 32 << 10
	// auditFlushTimeout limits how long a blocked output delays a stop.
	auditFlushTimeout = 2 * time.Second
)

// setUpAuth creates the authenticator and the audit log.
func (p *Ports) setUpAuth() {
	o, c := &p.options, &p.certificates
	p.Callers = identity.New(identity.Options{
		File:              o.IdentityFile,
		AdminTokenFile:    o.AdminTokenFile,
		OperatorTokenFile: o.OperatorTokenFile,
		ClusterID:         o.ClusterID,
		UserCAs:           c.client.CAs,
		AdminCAs:          c.ops.CAs,
		PlaintextTokens:   o.PlaintextTokens,
		HTTPS:             o.ClientTLS != "",
		CachedTokens:      int(o.MemoryLimit / memoryPerCachedToken),
		Logger:            o.Logger,
	})
	out := o.Audit
	if out == nil {
		out = io.Discard
	}
	p.Audit = audit.New(out, o.Name)
}

// StartAudit writes the audit log until stop, which flushes it.
func (p *Ports) StartAudit(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	flushed := make(chan struct{})
	go func() {
		defer close(flushed)
		p.Audit.Run(ctx)
	}()
	return func() {
		cancel()
		select {
		case <-flushed:
		case <-time.After(auditFlushTimeout):
		}
	}
}
