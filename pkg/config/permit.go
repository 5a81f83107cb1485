package config

// accessBasis identifies the rules that decide a write. Other namespaces'
// documents are no part of it, so their changes never delay the write. It is
// zero without documents.
type accessBasis struct {
	// store is the revision of the store's document.
	store uint64
	// scope is the revision of the namespace's document. For the store's settings
	// it is the stored number of the strictest mode in any document.
	scope uint64
}

// basis returns the current basis for a kind of write in a namespace.
func (a *accessSet) basis(kind commandKind, namespace string) accessBasis {
	b := accessBasis{store: a.get("").revision}
	if kind == kindSettings {
		a.documents.Scan(func(_ string, d *storedAccess) bool {
			b.scope = max(b.scope, d.strictness)
			return true
		})
	} else if namespace != "" {
		b.scope = a.get(namespace).revision
	}
	return b
}

// permit records who made a write and which rules allowed it. A bare command has
// the zero permit. So a write that was decided below AccessLevel loses the race
// against the first document.
type permit struct {
	author string
	basis  accessBasis
	// exempt marks a member's own write, which no rules decide.
	exempt bool
}

// permittedFields is a command in the log with its permit. Append only.
type permittedFields struct {
	Author       string
	Store, Scope uint64
	Exempt       bool
	Command      []byte
}

// around wraps a command in the permit, unless that is zero.
func (p permit) around(command []byte) ([]byte, error) {
	if p == (permit{}) {
		return command, nil
	}
	fields := permittedFields{p.author, p.basis.store, p.basis.scope, p.exempt, command}
	if err := fields.check(); err != nil {
		return nil, err
	}
	return encodeCommand(kindPermitted, &fields, len(p.author)+len(command))
}

func (f *permittedFields) check() error {
	if len(f.Author) > MaxAuthorBytes {
		return invalid("author", "it has %d bytes; the limit is %d", len(f.Author), MaxAuthorBytes)
	}
	return nil
}

// Exempt prepares the result of an Encode method for a proposal that bypasses
// Store. Without it, a write that an access document covers has OutcomeAccessRace.
// A write that overlaps the store's first access change still may.
func (v *View) Exempt(command []byte) ([]byte, error) {
	if len(command) > 0 && commandKind(command[0]) == kindPermitted {
		return command, nil
	}
	return permit{exempt: v.AccessRevision != 0}.around(command)
}

// permitted applies a command under its permit, which must be the outermost wrapper.
func (s *State) permitted(index uint64, f *permittedFields) Result {
	if s.turn.wrapped {
		return Result{Outcome: OutcomeMalformed, Revision: s.revision}
	}
	s.turn.wrapped, s.turn.permit = true, permit{f.Author, accessBasis{f.Store, f.Scope}, f.Exempt}
	return s.execute(index, f.Command)
}

// outdated reports whether other rules than the current ones decided a command.
func (s *State) outdated(kind commandKind, fields commandFields) bool {
	if s.access.revision == 0 || s.turn.exempt {
		return false
	}
	namespace, ruled := fields.ruledBy()
	return ruled && s.turn.basis != s.access.basis(kind, namespace)
}

func (f *putFields) ruledBy() (string, bool)               { return f.Namespace, true }
func (f *deleteFields) ruledBy() (string, bool)            { return f.Namespace, *f != cleanupFields }
func (f *txnFields) ruledBy() (string, bool)               { return f.Namespace, true }
func (f *rollbackFields) ruledBy() (string, bool)          { return f.Namespace, true }
func (f *attachFields) ruledBy() (string, bool)            { return f.Namespace, true }
func (f *detachFields) ruledBy() (string, bool)            { return f.Namespace, true }
func (f *guardedFields) ruledBy() (string, bool)           { return f.Namespace, true }
func (f *accessFields) ruledBy() (string, bool)            { return f.Namespace, true }
func (f *namespaceSettingsFields) ruledBy() (string, bool) { return f.Namespace, true }
func (f *settingsFields) ruledBy() (string, bool)          { return "", true }
func (f *recoverFields) ruledBy() (string, bool)           { return "", false }
func (f *firstLevelFields) ruledBy() (string, bool)        { return "", false }
func (f *permittedFields) ruledBy() (string, bool)         { return "", false }
