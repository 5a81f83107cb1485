package access

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// The operator marks the rules that a RaftCluster declares, so that it can remove them when their declaration goes,
// even from a restored backup. The mark is one more rule, for markSubject, whose keys hold a digest of each declared
// rule. A rule that a user adds, edits or copies from another namespace has no digest there, and counts as manual.
//
// A field of Rule would need a new feature level, which an upgraded store lacks until its admin gives up the downgrade.
// Members and clients of every release keep a rule. docs/contribute/formats.md has the mark's frozen format.

const (
	markSubject = "user:declared-in-raftcluster"
	digestBytes = 6
	// digestsPerKey keeps a key below maxKeyBytes, and the digests of MaxRules below MaxNames keys.
	digestsPerKey = 32
)

// IsMark reports whether r is the mark of a document's declared rules.
func (r Rule) IsMark() bool { return len(r.Who) == 1 && r.Who[0] == markSubject }

// MarkDeclared returns the declared rules of a namespace, or of the store for "", followed by their mark. An empty
// list gets no mark.
func MarkDeclared(namespace string, rules []Rule) []Rule {
	if len(rules) == 0 {
		return nil
	}
	var digests []string
	for _, rule := range rules {
		digests = append(digests, ruleDigest(namespace, rule))
	}
	mark := Rule{Who: []string{markSubject}, May: []Right{Read}}
	for chunk := range slices.Chunk(digests, digestsPerKey) {
		mark.Keys = append(mark.Keys, strings.Join(chunk, "/"))
	}
	return append(slices.Clone(rules), mark)
}

// SplitDeclared separates the rules that a mark among them lists from the others. Neither result includes a mark.
func SplitDeclared(namespace string, rules []Rule) (declared, manual []Rule) {
	marked := map[string]bool{}
	for _, rule := range rules {
		if rule.IsMark() {
			for digest := range strings.SplitSeq(strings.Join(rule.Keys, "/"), "/") {
				marked[digest] = true
			}
		}
	}
	for _, rule := range rules {
		switch {
		case rule.IsMark():
		case marked[ruleDigest(namespace, rule)]:
			declared = append(declared, rule)
		default:
			manual = append(manual, rule)
		}
	}
	return declared, manual
}

// ruleDigest identifies a rule of a namespace. It separates the parts with control characters, which no valid rule has.
func ruleDigest(namespace string, rule Rule) string {
	var rights []string
	for _, right := range rule.May {
		rights = append(rights, string(right))
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\n%s\n%s\n%s",
		namespace, strings.Join(rule.Who, "\t"), strings.Join(rights, "\t"), strings.Join(rule.Keys, "\t")))
	return hex.EncodeToString(sum[:digestBytes])
}

// MarkedDocuments counts the documents that have a mark of declared rules, including the store's.
func (p *Policy) MarkedDocuments() (count int) {
	for _, d := range p.documents {
		if slices.ContainsFunc(d.Rules, Rule.IsMark) {
			count++
		}
	}
	return count
}
