package access

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// Mode says what happens to a request that no rule allows. The empty mode is unset.
type Mode string

const (
	// Open serves the request.
	Open Mode = "open"
	// Report serves the request and reports it.
	Report Mode = "report"
	// Enforced refuses the request.
	Enforced Mode = "enforced"
)

// UseDefault, as the mode in a request, removes a namespace's own mode, so that the store's default applies. It is
// never stored: see Document.Inherit.
const UseDefault Mode = "default"

// Stricter returns the stricter of two modes. An unset mode counts as Open.
func Stricter(a, b Mode) Mode {
	switch {
	case a == Enforced || b == Enforced:
		return Enforced
	case a == Report || b == Report:
		return Report
	}
	return Open
}

// Right is a permission for one kind of operation. No permission implies another.
type Right string

// The permissions. Settings and Access cover a whole namespace, or the store.
const (
	Read     Right = "read"
	Write    Right = "write"
	Rollback Right = "rollback"
	Schemas  Right = "schemas"
	Settings Right = "settings"
	Access   Right = "access"
)

// Rights returns all permissions.
func Rights() []Right { return []Right{Read, Write, Rollback, Schemas, Settings, Access} }

// Document is the access configuration of the store or of one namespace.
type Document struct {
	// Mode is the namespace's mode. In the store's document it is the default.
	Mode Mode `json:"mode,omitempty"`
	// MinimumMode is the least strict mode that any namespace can have. Only the store's document may set it.
	MinimumMode Mode `json:"minimumMode,omitempty"`
	// AuditReads adds allowed reads to the audit log.
	AuditReads bool `json:"auditReads,omitempty"`
	// Rules of the store's document apply to every namespace and to the store.
	Rules []Rule `json:"rules,omitempty"`
	// Sensitive lists key prefixes whose rules are enforced in every mode, and whose values clients hide. Only a
	// namespace's document may set it. [Document.Inherit] distinguishes nil from empty.
	Sensitive []string `json:"sensitive,omitzero"`
	// Groups maps a group's name to its members. Groups don't nest. Only the store's document may have them.
	Groups map[string][]string `json:"groups,omitempty"`
	// Only the store's document may have Tokens and Revocations. [Document.Inherit] distinguishes nil from
	// empty.
	Tokens      []Token      `json:"tokens,omitzero"`
	Revocations []Revocation `json:"revocations,omitzero"`
}

// Rule gives every subject in Who every permission in May on all of Keys.
type Rule struct {
	Who []string `json:"who"`
	May []Right  `json:"may"`
	// Keys that are empty or end in "/" are prefixes. Any other is one key.
	Keys []string `json:"keys"`
}

// Revocation invalidates the credentials that match all of its fields. It has
// Who and IssuedBefore, or PodUID, or all three.
type Revocation struct {
	Who          string    `json:"who,omitempty"`
	IssuedBefore time.Time `json:"issuedBefore,omitzero"`
	PodUID       string    `json:"podUID,omitempty"`
}

// Parse decodes and checks the JSON document of a namespace, or of the store if
// namespace is empty. It refuses unknown fields, and a field that appears twice in any
// letter case.
func Parse(namespace string, data []byte) (*Document, error) {
	if len(data) > MaxDocumentBytes {
		return nil, tooLarge(len(data))
	}
	d, err := Decode(data)
	if err != nil {
		return nil, err
	}
	if err := d.Check(namespace); err != nil {
		return nil, err
	}
	return d, nil
}

// Decode is Parse without the limit on the size, and without Check. It is for a caller that changes the document
// before it calls Check.
func Decode(data []byte) (*Document, error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	var d *Document
	if err := decoder.Decode(&d); err != nil {
		return nil, decodeError(data, err)
	}
	if _, err := decoder.Token(); d == nil || !errors.Is(err, io.EOF) {
		return nil, errors.New(`expected one JSON object, such as {"rules": []}`)
	}
	duplicateErr := checkDuplicateFields(json.NewDecoder(bytes.NewReader(data)), false)
	if err := cmp.Or(duplicateErr, checkNullKeys(data)); err != nil {
		return nil, err
	}
	return d, nil
}

// checkDuplicateFields reads one JSON value, recursively, and refuses an object that repeats a field.
// encoding/json ignores letter case and keeps the last occurrence, so a later "Rules" could override the "rules"
// that a reviewer has read.
//
// inGroups is set for the value of "groups". Its keys are names of groups, not fields, so their case counts. The
// input must already have decoded as a Document.
func checkDuplicateFields(decoder *json.Decoder, inGroups bool) error {
	open, err := decoder.Token()
	if _, nested := open.(json.Delim); !nested {
		return err
	}
	seen := map[string]string{}
	for decoder.More() {
		field := ""
		if open == json.Delim('{') {
			token, err := decoder.Token()
			if err != nil {
				return err
			}
			name, _ := token.(string)
			field = name
			if !inGroups {
				// Converting twice also folds letters such as the long s, which the decoder treats as "s".
				field = strings.ToLower(strings.ToUpper(name))
			}
			if first, repeated := seen[field]; repeated {
				return fmt.Errorf("duplicate field %.80q repeats %.80q; remove one", name, first)
			}
			seen[field] = name
		}
		if err := checkDuplicateFields(decoder, field == "groups"); err != nil {
			return err
		}
	}
	// Consume the closing bracket or brace.
	_, err = decoder.Token()
	return err
}

// checkNullKeys refuses null among keys and prefixes. A null decodes as "", the prefix of all keys, so an entry
// that was left blank would cover the whole namespace.
func checkNullKeys(data []byte) error {
	var d struct {
		Rules     []struct{ Keys []*string }
		Sensitive []*string
	}
	if err := json.Unmarshal(data, &d); err != nil {
		return decodeError(data, err)
	}
	if at := slices.Index(d.Sensitive, nil); at >= 0 {
		return fmt.Errorf(`sensitive[%d] is null or blank; remove it, or write "" for all keys`, at)
	}
	for i, rule := range d.Rules {
		if at := slices.Index(rule.Keys, nil); at >= 0 {
			return fmt.Errorf(`rules[%d]: keys[%d] is null or blank; remove it, or write "" for all keys`, i, at)
		}
	}
	return nil
}

func decodeError(data []byte, err error) error {
	const example = `{"mode": "enforced", "rules": [{"who": ["token:ci"], "may": ["read"], "keys": ["db/"]}]}`
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("line %d: %w", 1+bytes.Count(data[:syntax.Offset], []byte("\n")), err)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%.80s can't be a JSON %.40s; a document looks like %s",
			cmp.Or(wrong.Field, "the document"), wrong.Value, example)
	}
	return fmt.Errorf("%.200s; a document looks like %s", err.Error(), example)
}

// Inherit returns d with its unset modes, sensitive prefixes, tokens and revocations taken
// from the document that it replaces, which may be nil. So a file of rules never lowers a
// mode, exposes a prefix, removes a token or undoes a revocation.
func (d *Document) Inherit(current *Document) *Document {
	next := *d
	if current == nil {
		current = &Document{}
	}
	next.Mode = cmp.Or(d.Mode, current.Mode)
	if next.Mode == UseDefault {
		next.Mode = ""
	}
	next.MinimumMode = cmp.Or(d.MinimumMode, current.MinimumMode)
	if d.Sensitive == nil {
		next.Sensitive = current.Sensitive
	}
	if d.Tokens == nil {
		next.Tokens = current.Tokens
	}
	if d.Revocations == nil {
		next.Revocations = current.Revocations
	}
	return &next
}
