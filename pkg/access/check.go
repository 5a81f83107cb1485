package access

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits of one document. MaxNames applies to a rule's subjects and to its keys.
const (
	MaxDocumentBytes = 256 << 10
	MaxRules         = 1000
	MaxNames         = 64
	MaxGroups        = 256
	MaxGroupMembers  = 1000
	MaxTokens        = 1000
	MaxRevocations   = 1000

	maxKeyBytes = 512
	maxUIDBytes = 128
)

// Check validates a namespace's document, or the store's document if namespace is empty. It returns the first
// error, which names the field.
func (d *Document) Check(namespace string) error {
	if namespace != "" && (d.MinimumMode != "" || len(d.Groups)+len(d.Tokens)+len(d.Revocations) > 0) {
		return errors.New("minimumMode, groups, tokens and revocations belong in the store's document, /v1/access")
	}
	mode := d.Mode
	if namespace != "" && mode == UseDefault {
		mode = ""
	}
	if err := cmp.Or(
		checkMode("mode", mode),
		checkMode("minimumMode", d.MinimumMode),
		checkList("rules", d.Rules, MaxRules, checkRule),
		checkSensitive(namespace, d.Sensitive),
		checkGroups(d.Groups),
		checkTokens(d.Tokens),
		checkList("revocations", d.Revocations, MaxRevocations, checkRevocation),
	); err != nil {
		return err
	}
	encoded, err := json.Marshal(d)
	if err != nil {
		return fmt.Errorf("encode the document: %w", err)
	}
	if len(encoded) > MaxDocumentBytes {
		return tooLarge(len(encoded))
	}
	return nil
}

func tooLarge(size int) error {
	return fmt.Errorf("the document has %d bytes and the limit is %d; merge rules, or remove expired tokens and revocations",
		size, MaxDocumentBytes)
}

func checkList[T any](field string, list []T, limit int, check func(T) error) error {
	if len(list) > limit {
		return fmt.Errorf("%s has %d entries; the limit is %d", field, len(list), limit)
	}
	for i, entry := range list {
		if err := check(entry); err != nil {
			return fmt.Errorf("%s[%d]: %w", field, i, err)
		}
	}
	return nil
}

func checkMode(field string, mode Mode) error {
	if mode != "" && mode != Open && mode != Report && mode != Enforced {
		return fmt.Errorf("%s is %.40q; use open, report or enforced", field, mode)
	}
	return nil
}

// CheckRight returns an error unless right is one of Rights.
func CheckRight(right Right) error {
	if !slices.Contains(Rights(), right) {
		return fmt.Errorf("%.40q is not a right; use read, write, rollback, schemas, settings or access", right)
	}
	return nil
}

func checkRule(rule Rule) error {
	managesAccess := slices.Contains(rule.May, Access)
	switch {
	case len(rule.Who) == 0 || len(rule.May) == 0 || len(rule.Keys) == 0:
		return errors.New(`who, may and keys each need an entry; the key "" covers the whole namespace`)
	case (managesAccess || slices.Contains(rule.May, Settings)) && !slices.Contains(rule.Keys, ""):
		return errors.New(`settings and access apply to a whole namespace; give them in a rule with the key ""`)
	case managesAccess && slices.Contains(rule.Who, Anonymous):
		return errors.New("anonymous can't have the right access; name a token, user or ServiceAccount")
	}
	return cmp.Or(
		checkList("who", rule.Who, MaxNames, CheckSubject),
		checkList("may", rule.May, len(Rights()), CheckRight),
		checkList("keys", rule.Keys, MaxNames, checkKey),
	)
}

func checkKey(key string) error {
	switch {
	case key == "":
		return nil
	case len(key) > maxKeyBytes || !utf8.ValidString(key) || strings.ContainsFunc(key, unicode.IsControl):
		return fmt.Errorf("a key is at most %d bytes of UTF-8 without control characters", maxKeyBytes)
	case strings.HasSuffix(key, "*"):
		return fmt.Errorf(`%q: rules have no wildcards; use a prefix that ends in "/", or "" for all keys`, key)
	}
	for segment := range strings.SplitSeq(strings.TrimSuffix(key, "/"), "/") {
		if segment == "" || segment == "." || segment == ".." {
			return fmt.Errorf(`%q has the segment %q and matches no key; use a form like "db/url", "db/" or ""`, key, segment)
		}
	}
	return nil
}

// CheckWildcards refuses a rule's key that looks like another tool's pattern, such as
// "app/*/env/" or "app/+/env/". Rules take such a key literally. A key that the current
// document already has is accepted, so a stored document stays editable. current may be nil.
func (d *Document) CheckWildcards(current *Document) error {
	stored := map[string]bool{}
	for _, rule := range cmp.Or(current, &Document{}).Rules {
		for _, key := range rule.Keys {
			stored[key] = true
		}
	}
	for i, rule := range d.Rules {
		for j, key := range rule.Keys {
			if !stored[key] && hasWildcard(key) {
				return fmt.Errorf(`rules[%d]: keys[%d]: %q: rules have no wildcards; list each key, or each prefix with a final "/"`, i, j, key)
			}
		}
	}
	return nil
}

// hasWildcard reports whether a key has a "*" anywhere, or a "+" as a whole segment. Wildcards in rules are refused
// only when they are new. "access revoke" rewrites the whole document, so refusing stored rules would block it.
func hasWildcard(key string) bool {
	return strings.Contains(key, "*") || strings.Contains("/"+key+"/", "/+/")
}

func checkName(name string) error {
	if !validName().MatchString(name) {
		return fmt.Errorf("the name %.80q must be 1 to 253 letters, digits and -._@+, and start with a letter or digit", name)
	}
	return nil
}

// checkHolder is like CheckSubject, but rejects Anonymous and groups, which have no credentials of their own.
func checkHolder(who string) error {
	if who == Anonymous || strings.HasPrefix(who, "group:") {
		return fmt.Errorf("%.80q is only valid in a rule; name a token, user or ServiceAccount", who)
	}
	return CheckSubject(who)
}

func checkGroups(groups map[string][]string) error {
	if len(groups) > MaxGroups {
		return fmt.Errorf("groups has %d entries; the limit is %d", len(groups), MaxGroups)
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if err := cmp.Or(checkName(name), checkList(name, groups[name], MaxGroupMembers, checkHolder)); err != nil {
			return fmt.Errorf("groups: %w", err)
		}
	}
	return nil
}

func checkTokens(tokens []Token) error {
	seen := make(map[string]bool)
	return checkList("tokens", tokens, MaxTokens, func(token Token) error {
		switch {
		case len(token.SHA256) != 64 || strings.Trim(token.SHA256, "0123456789abcdef") != "":
			return errors.New("sha256 must be 64 lowercase hexadecimal digits; use conclave access token create")
		case seen[token.SHA256]:
			return errors.New("an earlier token has the same sha256; remove one")
		case token.Issued.IsZero() || !token.Expires.After(token.Issued):
			return errors.New("a token needs issued and a later expires, as RFC 3339 times")
		}
		seen[token.SHA256] = true
		return checkName(token.Name)
	})
}

func checkRevocation(r Revocation) error {
	switch {
	case len(r.PodUID) > maxUIDBytes:
		return fmt.Errorf("podUID has %d bytes; the limit is %d", len(r.PodUID), maxUIDBytes)
	case r.PodUID == "" && (r.Who == "" || r.IssuedBefore.IsZero()):
		return errors.New("a revocation needs who and issuedBefore, or podUID")
	case r.Who == "":
		return nil
	}
	return checkHolder(r.Who)
}
