package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// Limits of releases. One release holds at most MaxRevisionChanges keys and
// MaxRevisionBytes, so that one revision can restore it.
const (
	// MaxReleases is the number of releases in one namespace below ManyChannelsLevel; see ReleaseLimit.
	MaxReleases         = 100
	MaxReleaseNameBytes = 128
)

var (
	// ErrNoRelease means that the namespace has no release of that name. Nothing was applied.
	ErrNoRelease = errors.New("no such release")
	// ErrReleaseExists means that the name is taken. Nothing was applied.
	ErrReleaseExists = errors.New("the release exists and never changes; choose another name")
)

// CheckReleaseName returns an InvalidError unless s has 1 to 128 ASCII letters,
// digits, '.', '_' or '-', and starts with a letter or digit.
func CheckReleaseName(s string) error {
	if s == "" || len(s) > MaxReleaseNameBytes {
		return invalid("release", "its name has %d bytes and must have 1 to %d", len(s), MaxReleaseNameBytes)
	}
	for i, c := range s {
		alphanumeric := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
		if !alphanumeric && (i == 0 || c != '.' && c != '_' && c != '-') {
			return invalid("release", "%q at byte %d of its name: use letters and digits, and after the first also '.', '_' and '-'", c, i)
		}
	}
	return nil
}

// MakeRelease names what a prefix holds at a revision. It takes one revision,
// which changes no key. It needs ReleaseLevel.
type MakeRelease struct {
	Namespace, Name string
	// Prefix is empty for the whole namespace. It must have keys at Revision.
	Prefix string
	// Revision must be within history. 0 means the newest.
	Revision uint64
	// Idempotency is as in Put.
	Idempotency string
	// Layers, unless empty, are the only folders within Prefix to include. They need LayersLevel.
	Layers LayerList
}

// DeleteRelease removes a release as one revision, which changes no key.
type DeleteRelease struct {
	Namespace, Name string
	// Within is the prefix that the caller may write. A release whose prefix
	// doesn't start with it counts as absent.
	Within string
	// Idempotency is as in Put.
	Idempotency string
}

// makeReleaseFields is a MakeRelease in the log. Append only.
type makeReleaseFields struct {
	Namespace, Name, Prefix string
	Revision                uint64
	Layers                  LayerList
}

// makeReleaseFieldsV1 is the layout without layers, which members below LayersLevel can read.
type makeReleaseFieldsV1 struct {
	Namespace, Name, Prefix string
	Revision                uint64
}

// deleteReleaseFields is a DeleteRelease in the log. Append only.
type deleteReleaseFields struct {
	Namespace, Name, Within string
}

// Encode checks the request and returns it as a command.
func (m *MakeRelease) Encode() ([]byte, error) { return encodeGuarded(m.command()) }

func (m *MakeRelease) command() ([]byte, guard, error) {
	fields := &makeReleaseFields{m.Namespace, m.Name, m.Prefix, m.Revision, m.Layers}
	command, g, err := releaseCommand(kindMakeRelease, m.Idempotency, fields)
	if err != nil || m.Layers != "" {
		return command, g, err
	}
	header := []byte{byte(kindMakeRelease), 1}
	command, err = appendEncoded(header, &makeReleaseFieldsV1{m.Namespace, m.Name, m.Prefix, m.Revision})
	return command, g, err
}

// Encode checks the request and returns it as a command.
func (d *DeleteRelease) Encode() ([]byte, error) { return encodeGuarded(d.command()) }

func (d *DeleteRelease) command() ([]byte, guard, error) {
	return releaseCommand(kindDeleteRelease, d.Idempotency, &deleteReleaseFields{d.Namespace, d.Name, d.Within})
}

type releaseCommandFields interface {
	commandFields
	described
}

func releaseCommand(kind commandKind, idempotency string, fields releaseCommandFields) ([]byte, guard, error) {
	if err := fields.check(); err != nil {
		return nil, guard{}, err
	}
	namespace, _ := fields.ruledBy()
	command, err := encodeCommand(kind, fields, 0)
	return command, newGuard(namespace, idempotency, kind, fields), err
}

func checkRelease(namespace, name, prefix string) error {
	if err := CheckNamespace(namespace); err != nil {
		return err
	}
	if err := CheckReleaseName(name); err != nil {
		return err
	}
	return CheckPrefix(prefix)
}

func (f *makeReleaseFields) check() error {
	if f.Revision > maxRevision {
		return invalid("revision", "%d is above the highest possible revision", f.Revision)
	}
	return cmp.Or(checkRelease(f.Namespace, f.Name, f.Prefix), checkLayers("release", f.Prefix, f.Layers.List()))
}

func (f *deleteReleaseFields) check() error { return checkRelease(f.Namespace, f.Name, f.Within) }

func (f *makeReleaseFields) ruledBy() (string, bool)   { return f.Namespace, true }
func (f *deleteReleaseFields) ruledBy() (string, bool) { return f.Namespace, true }

func (f *makeReleaseFields) describe(sum fingerprint) {
	sum.text(f.Name)
	sum.text(f.Prefix)
	sum.number(f.Revision)
	if f.Layers != "" { // A release without layers keeps its fingerprint.
		sum.text(string(f.Layers))
	}
}

func (f *deleteReleaseFields) describe(sum fingerprint) {
	sum.text(f.Name)
	sum.text(f.Within)
}

// MakeRelease makes a release. Errors: ErrReleaseExists, ErrNotFound for a prefix
// without keys, ErrTooMany, ErrPruned, ErrFutureRevision, and those of Put.
func (s *Store) MakeRelease(ctx context.Context, m MakeRelease) (Result, error) {
	command, g, err := m.command()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, g, command, addsData, nil)
	switch result.Outcome {
	case OutcomeNotFound:
		if m.Layers != "" {
			err = fmt.Errorf("%w in the layers %q; a release needs at least one", err, m.Layers.List())
		} else {
			err = fmt.Errorf("%w under the prefix %q; a release needs at least one", err, m.Prefix)
		}
	case OutcomePruned:
		err = &PrunedError{Revision: m.Revision, Oldest: result.Current}
	case OutcomeFutureRevision:
		err = futureRevision(m.Revision, result.Revision)
	case OutcomeQuota, OutcomeNamespaceQuota:
		err = fmt.Errorf("%w: each release counts as a full copy of its keys, so deleting an old one makes room", err)
	case OutcomeTooMany:
		err = &namespaceFullError{items: "releases", limit: ReleaseLimit, level: s.Current().Settings.FeatureLevel}
	case OutcomeTooLarge:
		err = fmt.Errorf("%w: a release holds at most %d keys and %d bytes, and scans at most %d keys and later changes; "+
			"use a narrower prefix or a newer revision", ErrTooLarge, MaxRevisionChanges, MaxRevisionBytes, maxChangeSteps)
	default:
	}
	if err != nil {
		return result, fmt.Errorf("make release %s of %s: %w", m.Name, m.Namespace, err)
	}
	return result, nil
}

// DeleteRelease deletes a release, also when the quota, disk or memory is full.
// Errors: ErrNoRelease, ErrReleaseInUse and those of Delete.
func (s *Store) DeleteRelease(ctx context.Context, d DeleteRelease) (Result, error) {
	command, g, err := d.command()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, g, command, freesSpace, nil)
	if err != nil {
		return result, fmt.Errorf("delete release %s of %s: %w", d.Name, d.Namespace, err)
	}
	return result, nil
}
