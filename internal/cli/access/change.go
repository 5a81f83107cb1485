package access

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/access"
)

// change describes the replacement of an access document. Documents have no history, so its messages have enough
// detail to restore a rule, a group or a revocation.
type change struct {
	env *command.Env
	// after includes the fields that it inherits from before.
	before, after access.Document
	// now is the node's time.
	now    time.Time
	dryRun bool
}

// warnOfLosses reports everything that the change removes or weakens.
func (c *change) warnOfLosses() {
	c.warnIfLowered("mode", c.before.Mode, c.after.Mode)
	c.warnIfLowered("minimumMode", c.before.MinimumMode, c.after.MinimumMode)
	c.warnOfRemovedRules()
	c.warnOfRemovedMembers()
	c.warnOfCredentials()
	for _, prefix := range without(c.before.Sensitive, c.after.Sensitive, isSameText) {
		c.env.Warnf("the file removes the sensitive prefix %q; to keep all of them, omit the field sensitive", prefix)
	}
	if c.before.AuditReads && !c.after.AuditReads {
		c.env.Warnf("the file turns off the audit of reads; to keep it, set auditReads: true")
	}
}

func (c *change) warnIfLowered(field string, before, after access.Mode) {
	if after != "" && access.Stricter(before, after) != after {
		c.env.Warnf("the file lowers %s from %s to %s; to keep it, omit the field %[1]s", field, before, after)
	}
}

func (c *change) warnOfRemovedRules() {
	wasMarked := slices.ContainsFunc(c.before.Rules, access.Rule.IsMark)
	if wasMarked && !slices.ContainsFunc(c.after.Rules, access.Rule.IsMark) {
		c.env.Warnf("the file replaces rules that a RaftCluster has declared; the operator reverts that while the spec has them")
	}
	before := slices.DeleteFunc(slices.Clone(c.before.Rules), access.Rule.IsMark)
	removed := without(before, c.after.Rules, isSameRule)
	if len(removed) == 0 {
		return
	}
	c.env.Warnf("existing rules: %s, %d kept; to add a rule, use: %s access edit",
		command.FormatCount(len(removed), "removed or changed", c.dryRun), len(before)-len(removed),
		c.env.ProgramName())
	for _, rule := range removed {
		c.env.Warnf("the file removes the rule %s", asJSON(rule))
	}
}

func (c *change) warnOfRemovedMembers() {
	for _, group := range slices.Sorted(maps.Keys(c.before.Groups)) {
		members := c.before.Groups[group]
		removed := without(members, c.after.Groups[group], isSameText)
		if len(removed) > 0 {
			c.env.Warnf("members of group %q: %s, %d kept; the file lacks %s", group,
				command.FormatCount(len(removed), "removed", c.dryRun), len(members)-len(removed), strings.Join(removed, ", "))
		}
	}
}

func (c *change) warnOfCredentials() {
	for _, token := range c.removedTokens() {
		c.env.Warnf("the file removes the valid token:%s with ID %s", token.Name, token.ID())
	}
	wasValidAsLong := func(token, old access.Token) bool {
		return isSameToken(token, old) && !token.Expires.After(old.Expires)
	}
	for _, token := range without(validTokens(&c.after, c.now), validTokens(&c.before, c.now), wasValidAsLong) {
		c.env.Warnf("the file makes token:%s with ID %s valid until %s; to remove it, run: %s access token delete %[2]s",
			token.Name, token.ID(), command.FormatTime(token.Expires), c.env.ProgramName())
	}
	for _, r := range c.droppedRevocations() {
		c.env.Warnf("the file drops the revocation %s", asJSON(r))
	}
}

// noteGrants lists the added rules and group members. They are usually intended, but an old file may bring back a
// permission that an admin has removed.
func (c *change) noteGrants() {
	for _, rule := range without(c.after.Rules, c.before.Rules, isSameRule) {
		c.env.Notef("the file adds the rule %s", asJSON(rule))
	}
	for _, group := range slices.Sorted(maps.Keys(c.after.Groups)) {
		added := without(c.after.Groups[group], c.before.Groups[group], isSameText)
		if len(added) > 0 {
			c.env.Notef("the file adds %s to group %q", asJSON(added), group)
		}
	}
}

// removedTokens returns the valid tokens that the change removes.
func (c *change) removedTokens() []access.Token {
	return without(validTokens(&c.before, c.now), c.after.Tokens, isSameToken)
}

func (c *change) droppedRevocations() []access.Revocation {
	return without(c.before.Revocations, c.after.Revocations, isCoveredBy)
}

// isCoveredBy reports whether wider revokes every credential that r revokes. An unset field matches all credentials.
func isCoveredBy(r, wider access.Revocation) bool {
	coversSubject := wider.Who == "" || wider.Who == r.Who
	coversPod := wider.PodUID == "" || wider.PodUID == r.PodUID
	endsNoLater := !r.IssuedBefore.IsZero() && !r.IssuedBefore.After(wider.IssuedBefore)
	return coversSubject && coversPod && (wider.IssuedBefore.IsZero() || endsNoLater)
}

func isSameText(a, b string) bool { return a == b }

func isSameToken(a, b access.Token) bool { return a.Name == b.Name && a.SHA256 == b.SHA256 }

func isSameRule(a, b access.Rule) bool {
	return slices.Equal(a.Who, b.Who) && slices.Equal(a.May, b.May) && slices.Equal(a.Keys, b.Keys)
}

// without returns the items that match no item in others.
func without[T any](items, others []T, matches func(item, other T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool {
		return slices.ContainsFunc(others, func(other T) bool { return matches(item, other) })
	})
}

// asJSON returns a part of a document as it would stand in a file.
func asJSON(part any) []byte {
	text, _ := json.Marshal(part) // The part was decoded from JSON.
	return text
}
