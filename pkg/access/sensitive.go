package access

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// A sensitive prefix marks keys that hold secrets. Their access rules are enforced in every mode, an equal or wider
// rule for Anonymous doesn't cover them, and a header asks clients to hide their values.

// MaxSensitive limits the sensitive prefixes of one namespace.
const MaxSensitive = 16

// SensitiveHeader names, in a reply, the sensitive prefixes that the request overlaps.
// Its value is a list such as "pay/secrets/, pay/db/pass%20word", or AllSensitive.
const SensitiveHeader = "Conclave-Sensitive"

// AllSensitive replaces a list that is too long for a header. It covers every key of the reply.
const AllSensitive = "*"

// maxSensitiveHeaderBytes leaves room in the 4 KiB that nginx allows for a reply's headers.
const maxSensitiveHeaderBytes = 2 << 10

// Sensitive returns the sensitive prefixes that overlap the key or prefix of need. It returns none for the
// Settings and Access permissions, which concern no key.
func (p *Policy) Sensitive(need Need) (prefixes []string) {
	d := p.documents[need.Namespace]
	if d == nil {
		return nil
	}
	for _, prefix := range d.Sensitive {
		if need.overlaps(prefix) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// namesPartOf reports whether a rule's key is an exception within a sensitive prefix, such as db/url within db/.
func namesPartOf(key, sensitive string) bool {
	return strings.HasPrefix(key, sensitive) && !namesAllOf(key, sensitive)
}

// namesAllOf reports whether a rule's key is the sensitive prefix itself. A sensitive prefix may omit its folder's
// slash, so the key db/ also names all of db.
func namesAllOf(key, sensitive string) bool { return key == sensitive || key == sensitive+"/" }

// stoppingPrefixes returns the sensitive prefixes that one of a rule's keys names or encloses.
func (p *Policy) stoppingPrefixes(namespace string, keys []string) (prefixes []string) {
	for _, prefix := range p.Sensitive(Need{Namespace: namespace}) {
		whole := Need{Name: prefix, Prefix: true}
		if slices.ContainsFunc(keys, func(key string) bool { return namesAllOf(key, prefix) || whole.coveredBy(key) }) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// FormatSensitive returns the value of SensitiveHeader for a request's needs, or "".
func (p *Policy) FormatSensitive(needs []Need) string {
	var names []string
	size := 0
	for _, need := range needs {
		for _, prefix := range p.Sensitive(need) {
			name := need.Namespace + "/" + percentEncode(prefix)
			if slices.Contains(names, name) {
				continue
			}
			size += len(name) + len(", ")
			if size > maxSensitiveHeaderBytes {
				return AllSensitive
			}
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// percentEncode escapes all bytes except "/" and the unreserved characters of RFC 3986.
func percentEncode(text string) string {
	var out []byte
	for _, c := range []byte(text) {
		alphanumeric := ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9')
		if alphanumeric || strings.IndexByte("-._~/", c) >= 0 {
			out = append(out, c)
		} else {
			out = fmt.Appendf(out, "%%%02X", c)
		}
	}
	return string(out)
}

// percentDecode is the inverse of percentEncode. After an invalid escape it returns "" and false.
func percentDecode(text string) (decoded string, ok bool) {
	parts := strings.Split(text, "%")
	for i := 1; i < len(parts); i++ {
		// Each part follows a "%", and so must start with two hexadecimal digits.
		if len(parts[i]) < 2 {
			return "", false
		}
		c, err := hex.DecodeString(parts[i][:2])
		if err != nil {
			return "", false
		}
		parts[i] = string(c) + parts[i][2:]
	}
	return strings.Join(parts, ""), true
}

// ParseSensitive returns the entries of a SensitiveHeader, each as NAMESPACE/PREFIX. An
// entry that it can't read becomes AllSensitive.
func ParseSensitive(header string) (names []string) {
	for entry := range strings.SplitSeq(header, ",") {
		switch name, ok := percentDecode(strings.TrimSpace(entry)); {
		// Skip an empty entry.
		case ok && name == "":
		// The entry is AllSensitive itself, or is malformed. Hiding every value is the safe reading.
		case !strings.Contains(name, "/"):
			names = append(names, AllSensitive)
		default:
			names = append(names, name)
		}
	}
	return names
}

func checkSensitive(namespace string, prefixes []string) error {
	if namespace == "" && len(prefixes) > 0 {
		return fmt.Errorf("sensitive belongs in a namespace's document, /v1/access/NAMESPACE; move %.80q there", prefixes[0])
	}
	seen := map[string]bool{}
	return checkList("sensitive", prefixes, MaxSensitive, func(prefix string) error {
		switch {
		case seen[prefix]:
			return fmt.Errorf("%.80q is listed twice; remove one", prefix)
		case hasWildcard(prefix):
			return fmt.Errorf(`%.80q: a sensitive prefix has no wildcards; give the start of the keys, such as "secrets/"`, prefix)
		case prefix != strings.TrimSpace(prefix):
			return fmt.Errorf("%.80q starts or ends with a space; remove it", prefix)
		}
		seen[prefix] = true
		return checkKey(prefix)
	})
}
