package machine

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// MaxConfiguredNamespaces is how many namespaces may have settings. Only a feature level can change
// it.
const MaxConfiguredNamespaces = 10_000

// putSettings carries out a change of the store's settings.
func (m *Machine) putSettings(f *logcmd.PutSettings) model.Result {
	result := model.Result{Revision: m.revision, Current: m.settingsRevision}
	if !model.NewPrecondition(f.IfKind, f.IfRevision).Allows(result.Current) {
		result.Outcome = model.OutcomeConflict
		return result
	}
	level := f.FeatureLevel
	if level == logcmd.UnchangedFeatureLevel {
		level = m.settings.FeatureLevel
	}
	if level > m.maxLevel {
		m.fault = m.unknownLevel(level)
		result.Outcome = model.OutcomeUnknownCommand
		return result
	}
	if level < m.settings.FeatureLevel {
		result.Outcome = model.OutcomeFeatureLevel
		return result
	}
	m.settings = model.Settings{
		QuotaBytes: f.QuotaBytes, HistoryAgeMillis: f.HistoryAgeMillis, HistoryRevisions: f.HistoryRevisions,
		HistoryBytes: f.HistoryBytes, IdempotencyWindowMillis: f.IdempotencyWindowMillis, FeatureLevel: level,
	}
	m.mark()
	m.settingsRevision = m.revision
	result.Outcome, result.Revision = model.OutcomeApplied, m.revision
	return result
}

// putNamespaceSettings carries out a change of a namespace's settings.
func (m *Machine) putNamespaceSettings(f *logcmd.PutNamespaceSettings) model.Result {
	result := model.Result{Revision: m.revision}
	if sp := m.space(f.Namespace); sp != nil {
		result.Current = sp.SettingsRevision
	}
	next := model.NamespaceSettings{QuotaBytes: f.QuotaBytes}
	remove, had := next == model.NamespaceSettings{}, result.Current != 0
	switch {
	case !model.NewPrecondition(f.IfKind, f.IfRevision).Allows(result.Current):
		result.Outcome = model.OutcomeConflict
		return result
	case remove && !had:
		result.Outcome = model.OutcomeNotFound
		return result
	case !had && m.configured >= MaxConfiguredNamespaces:
		result.Outcome = model.OutcomeTooMany
		return result
	}
	m.mark()
	sp := m.open(f.Namespace)
	sp.Settings, sp.SettingsRevision = next, m.revision
	switch {
	case remove:
		sp.SettingsRevision = 0
		m.configured--
		m.release(sp)
	case !had:
		m.configured++
	}
	result.Outcome, result.Revision = model.OutcomeApplied, m.revision
	return result
}

func (m *Machine) firstLevel(f *logcmd.FirstLevel) model.Result {
	switch {
	case m.revision != 0:
		return model.Result{Outcome: model.OutcomeConflict, Revision: m.revision}
	case f.Level > m.maxLevel:
		m.fault = m.unknownLevel(f.Level)
		return model.Result{Outcome: model.OutcomeUnknownCommand}
	}
	m.settings.FeatureLevel = max(m.settings.FeatureLevel, f.Level)
	return model.Result{Outcome: model.OutcomeApplied}
}

// unknownLevel returns the fault of a state that is told to go beyond maxLevel.
func (m *Machine) unknownLevel(level uint64) error {
	return fmt.Errorf("apply index %d: %w: it raises the feature level to %d, but this version supports up to %d; upgrade this member",
		m.index+1, model.ErrUnknownCommand, level, m.maxLevel)
}
