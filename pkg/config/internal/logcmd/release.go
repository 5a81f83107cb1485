package logcmd

import (
	"cmp"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// MakeRelease is the log format of config.MakeRelease. Only append fields.
type MakeRelease struct {
	Namespace, Name, Prefix string
	Revision                uint64
	Layers                  model.LayerList
}

// MakeReleaseV1 is the layout without layers, which members below LayersLevel can read.
type MakeReleaseV1 struct {
	Namespace, Name, Prefix string
	Revision                uint64
}

// DeleteRelease is the log format of config.DeleteRelease. Only append fields.
type DeleteRelease struct {
	Namespace, Name, Within string
}

// Check implements Command.
func (f *MakeRelease) Check() error {
	if f.Revision > model.MaxRevision {
		return input.Invalidf("revision", "%d is above the highest possible revision", f.Revision)
	}
	return cmp.Or(model.CheckRelease(f.Namespace, f.Name, f.Prefix),
		model.CheckLayers("release", f.Prefix, f.Layers.List()))
}

// AccessScope implements Command.
func (f *MakeRelease) AccessScope() (string, bool) { return f.Namespace, true }

// Check implements Command.
func (f *DeleteRelease) Check() error { return model.CheckRelease(f.Namespace, f.Name, f.Within) }

// AccessScope implements Command.
func (f *DeleteRelease) AccessScope() (string, bool) { return f.Namespace, true }

func (f *MakeRelease) hashFields(sum fingerprint) {
	sum.text(f.Name)
	sum.text(f.Prefix)
	sum.number(f.Revision)
	// Hash Layers only if set, so that a retry of an older version's request is still recognized.
	if f.Layers != "" {
		sum.text(string(f.Layers))
	}
}

func (f *DeleteRelease) hashFields(sum fingerprint) {
	sum.text(f.Name)
	sum.text(f.Within)
}

// ReleaseRollback is the log format of config.Rollback to a release. Only append fields.
type ReleaseRollback struct {
	Namespace, Prefix, Release string
	// CreateRevision identifies the release whose values were validated. Another
	// release of the same name counts as absent.
	CreateRevision uint64
	Reason         string
	From           uint64
}

// AsRollback returns the fields that every rollback has.
func (f *ReleaseRollback) AsRollback() *Rollback {
	return &Rollback{Namespace: f.Namespace, Prefix: f.Prefix, Reason: f.Reason, From: f.From}
}

// Check implements Command.
func (f *ReleaseRollback) Check() error {
	if err := model.CheckReleaseName(f.Release); err != nil {
		return err
	}
	return f.AsRollback().Check()
}

// AccessScope implements Command.
func (f *ReleaseRollback) AccessScope() (string, bool) { return f.Namespace, true }

// hashFields omits CreateRevision, which comes from the state and not from the client's request.
func (f *ReleaseRollback) hashFields(sum fingerprint) {
	sum.text(f.Release)
	f.AsRollback().hashFields(sum)
}
