package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// probeTimeout limits a read that only serves a warning.
const probeTimeout = 2 * time.Second

// errStrict ends a command whose value has warnings.
var errStrict = errors.New("nothing was written: correct the value, or omit --strict")

// warnf prints a warning on standard error.
func (s *session) warnf(format string, args ...any) {
	fmt.Fprintf(s.err, "warning: "+format+"\n", args...)
}

// strictFlag adds the flag that makes checkValue refuse.
func strictFlag(cmd *cobra.Command, strict *bool) {
	cmd.Flags().BoolVar(strict, "strict", false, "refuse invalid or ambiguous JSON and YAML instead of warning")
}

// checkValue warns about the mistakes in a JSON or YAML value from the named source.
// If strict is set and there are any, it returns errStrict.
func (s *session) checkValue(name string, value []byte, mediaType string, strict bool) error {
	warnings := exchange.CheckValue(value, mediaType)
	for _, w := range warnings {
		s.warnf("%s, %v", name, w)
	}
	if strict && len(warnings) > 0 {
		return errStrict
	}
	return nil
}

// warnPrefix warns if a prefix matches no key or lacks its final slash.
func (s *session) warnPrefix(ctx context.Context, c *client.Client, namespace, prefix string, o client.ReadOptions) {
	s.warnIfEmpty(ctx, c, namespace, prefix, o)
	s.warnIfCut(ctx, c, namespace, prefix, o)
}

// warnIfEmpty warns if a prefix matches no key.
func (s *session) warnIfEmpty(ctx context.Context, c *client.Client, namespace, prefix string, o client.ReadOptions) {
	switch found, err := s.hasKeys(ctx, c, namespace, prefix, o); {
	case found || err != nil:
	case prefix == "":
		s.warnf("namespace %q has no keys; list the namespaces with: %s list", namespace, s.spokenName())
	default:
		s.warnf("prefix %q matches no key; list the keys with: %s list %s", prefix, s.spokenName(), namespace)
	}
}

// warnIfCut warns about the prefix "app" where keys under "app/" exist.
func (s *session) warnIfCut(ctx context.Context, c *client.Client, namespace, prefix string, o client.ReadOptions) {
	if prefix == "" || strings.HasSuffix(prefix, "/") {
		return
	}
	if found, _ := s.hasKeys(ctx, c, namespace, prefix+"/", o); found {
		s.warnf("prefix %q would also match a key such as %q; did you mean %q?", prefix, prefix+"-old", prefix+"/")
	}
}

func (s *session) hasKeys(ctx context.Context, c *client.Client, namespace, prefix string, o client.ReadOptions) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if !s.mayProbe(ctx, c, access.Need{Right: access.Read, Namespace: namespace, Name: prefix, Prefix: true}) {
		return false, client.CodeForbidden
	}
	o.Standing = nil // the caller's describes its own read
	page, err := c.List(ctx, namespace, client.ListOptions{ReadOptions: o, Prefix: prefix, Limit: 1})
	return err == nil && len(page.Entries) > 0, err
}

// mayProbe reports whether to make a read that only serves a warning. Without the right,
// the read would reach the audit log, and access suggest would propose a rule for it.
func (s *session) mayProbe(ctx context.Context, c *client.Client, need access.Need) bool {
	if s.login.token == "" && s.tls.Certificate == "" {
		return true
	}
	answer, err := c.CanI(ctx, need, client.CanIOptions{})
	return err != nil || answer.Allowed || answer.Mode == access.Open
}
