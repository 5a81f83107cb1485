package gate

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// FindingOwner is the kind of the warning for a key that a ConfigSet manages.
const FindingOwner config.FindingKind = "owner"

// maxWarnings limits the findings in the headers of a dry run.
const maxWarnings = 8

// Inspection is a dry run's result, without the details that the caller may not read.
type Inspection struct {
	config.Inspection
	// Owners maps keys to their ConfigSets.
	Owners map[string]string
}

// Inspect does a dry run of a transaction against a linearizable view.
func (c *Call) Inspect(ctx context.Context, txn config.Txn) (Inspection, config.Standing, error) {
	view, meta, err := c.View(ctx, config.ReadOptions{})
	if err != nil {
		return Inspection{}, meta, err
	}
	found, err := c.inspect(ctx, view, txn)
	return found, meta, err
}

func (c *Call) inspect(ctx context.Context, view *config.View, txn config.Txn) (Inspection, error) {
	ctx, cancel := context.WithTimeout(config.WithAuthority(ctx, config.Authority{Reason: c.request.Reason}),
		c.gate.options.WriteTimeout)
	defer cancel()
	if err := c.gate.EnterParser(ctx); err != nil {
		return Inspection{}, err
	}
	defer c.gate.LeaveParser()
	all, err := c.gate.store.Inspect(ctx, view, txn, func(key string) bool { return c.IsSensitive(txn.Namespace, key) })
	if err != nil {
		return Inspection{}, err
	}
	found := Inspection{Inspection: all, Owners: map[string]string{}}
	found.Findings = nil
	for _, f := range all.Findings {
		f, shown := c.redactFinding(txn.Namespace, f)
		if n := len(found.Findings); shown && (n == 0 || found.Findings[n-1] != f) {
			found.Add(f)
		}
	}
	c.findEmptied(view, txn, &found)
	if !c.needsOwnerWarnings() {
		return found, nil
	}
	search := ownerSearch{view: view, before: view.Revision, unowned: map[string]bool{}}
	for _, key := range all.Changed {
		if name, ok := search.ownerOf(txn.Namespace, key); ok {
			name = c.visibleOwner(txn.Namespace, key, name)
			found.Owners[key] = name
			found.Add(config.Finding{Kind: FindingOwner, Warning: true, Key: key, Message: "the key is " + managedBy(name)})
		}
		if search.lookups >= maxOwnerLookups {
			break
		}
	}
	return found, nil
}

// redactFinding hides schemas and other keys from a caller that may not read them.
func (c *Call) redactFinding(namespace string, f config.Finding) (_ config.Finding, shown bool) {
	read := access.Need{Right: access.Read, Namespace: namespace, Name: f.Key}
	if f.Kind == config.FindingSchema && !c.May(read) {
		return config.Finding{Kind: f.Kind, Key: f.Key,
			Message: fmt.Sprintf("%v; the details need %s", config.ErrSchema, read)}, true
	}
	read.Name = f.OtherKey
	if f.OtherKey == "" || c.May(read) {
		return f, true
	}
	// A caller that may write the other key could learn that it exists from a conditional write. An overlay
	// finding would also reveal something about its value.
	shown = !strings.HasPrefix(f.Message, config.OverlayFinding) &&
		c.May(access.Need{Right: access.Write, Namespace: namespace, Name: f.OtherKey})
	f.OtherKey, f.Message = "", "the key collides with one that you may not read; rename it (renders of their folder would fail)"
	return f, shown
}

// warnOfFindings adds a Conclave-Warning for each finding of a put whose dry run returned err.
func (c *Call) warnOfFindings(ctx context.Context, put config.Put, err error) {
	header, view := c.request.ReplyHeader, c.gate.store.Current()
	if header == nil || (err != nil && !errors.Is(err, config.ErrSchema)) {
		return
	}
	operation := config.Operation{Kind: config.OperationPut, Key: put.Key, Value: put.Value, MediaType: put.MediaType}
	found, failure := c.inspect(ctx, view, config.Txn{Namespace: put.Namespace, Then: []config.Operation{operation}})
	if failure != nil {
		header.Add("Conclave-Warning", asciiLine("the syntax and the renders were not checked: "+failure.Error()))
	}
	for _, f := range found.Findings[:min(len(found.Findings), maxWarnings)] {
		location := fmt.Sprintf("key %.200q", put.Key)
		switch {
		case f.Column > 0:
			location += fmt.Sprintf(", line %d, column %d", f.Line, f.Column)
		case f.Line > 0:
			location += fmt.Sprintf(", line %d", f.Line)
		case f.Kind == config.FindingSchema:
			continue // The put's error already reports this.
		}
		header.Add("Conclave-Warning", asciiLine(fmt.Sprintf("%s: %.500s", location, f.Message)))
	}
}

// asciiLine escapes all but printable ASCII.
func asciiLine(text string) string {
	var line strings.Builder
	for _, r := range text {
		if r >= ' ' && r <= '~' {
			line.WriteRune(r)
		} else {
			line.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return line.String()
}
