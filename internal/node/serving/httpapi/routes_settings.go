package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxSettingsBytes limits the body of a request that writes settings.
const maxSettingsBytes = 4 << 10

// Settings checks the store's settings against the limits of the cluster's members.
type Settings interface {
	// PutSettings is config.Store.PutSettings with the members' limits and feature
	// levels taken into account.
	PutSettings(ctx context.Context, put config.PutSettings) (config.Result, error)
	// Warning returns one line if the current settings don't fit a member, else "".
	Warning() string
}

// warnOfSettings adds a Conclave-Warning if the settings don't fit a member. The warning can't go in the body,
// because clients send the body back in a PUT, and its ETag doesn't cover the members' limits.
func (h *Handler) warnOfSettings(w http.ResponseWriter) {
	if h.Settings == nil {
		return
	}
	if warning := h.Settings.Warning(); warning != "" {
		w.Header().Set("Conclave-Warning", warning)
	}
}

// settingsBody holds the store's settings. In a write, an absent or zero field gets its default, except for the
// feature level and HistoryVersions.
type settingsBody struct {
	QuotaBytes              int64  `json:"quotaBytes"`
	HistoryAgeMillis        uint64 `json:"historyAgeMillis"`
	HistoryRevisions        uint64 `json:"historyRevisions"`
	HistoryBytes            int64  `json:"historyBytes"`
	IdempotencyWindowMillis uint64 `json:"idempotencyWindowMillis"`
	// FeatureLevel stays unchanged if it is absent or zero.
	FeatureLevel uint64 `json:"featureLevel"`
	// HistoryVersions stays unchanged if it is absent. A response has it only if it was set, because a client that
	// sends the response back must not turn the default into a choice.
	HistoryVersions *uint64 `json:"historyVersions,omitempty"`
}

func newSettingsBody(s config.Settings) settingsBody {
	body := settingsBody{
		QuotaBytes: s.QuotaBytes, HistoryAgeMillis: s.HistoryAgeMillis, HistoryRevisions: s.HistoryRevisions,
		HistoryBytes: s.HistoryBytes, IdempotencyWindowMillis: s.IdempotencyWindowMillis, FeatureLevel: s.FeatureLevel,
	}
	if s.HistoryVersions != 0 {
		body.HistoryVersions = new(s.ProtectedWrites())
	}
	return body
}

// settings converts the body of a write.
func (b *settingsBody) settings() (config.Settings, error) {
	s := config.Settings{
		QuotaBytes: b.QuotaBytes, HistoryAgeMillis: b.HistoryAgeMillis, HistoryRevisions: b.HistoryRevisions,
		HistoryBytes: b.HistoryBytes, IdempotencyWindowMillis: b.IdempotencyWindowMillis, FeatureLevel: b.FeatureLevel,
	}
	switch {
	case b.HistoryVersions == nil:
	case *b.HistoryVersions > config.MaxHistoryVersions:
		return s, &config.InvalidError{What: "settings", Reason: fmt.Sprintf("historyVersions is %d and must be 0 to %d",
			*b.HistoryVersions, config.MaxHistoryVersions)}
	case *b.HistoryVersions == 0:
		s.HistoryVersions = config.NoHistoryVersions
	default:
		s.HistoryVersions = int64(*b.HistoryVersions)
	}
	return s, nil
}

// namespaceSettingsBody holds a namespace's settings.
type namespaceSettingsBody struct {
	QuotaBytes int64 `json:"quotaBytes"`
}

// writeSettings sends settings with their revision as the ETag.
func writeSettings(
	w http.ResponseWriter, meta config.Standing, ifNoneMatch *tagList, revision uint64, settings any,
) error {
	document, err := json.Marshal(settings)
	if err != nil {
		return fmt.Errorf("encode settings: %w", err)
	}
	return writeWithETag(w, meta, ifNoneMatch, etag(revision, formRaw), "application/json", document)
}

// getSettings serves GET of /v1/settings.
func (h *Handler) getSettings(w http.ResponseWriter, r *http.Request, to target) error {
	ifNoneMatch, err := readTags(r.Header, "If-None-Match")
	if err != nil {
		return err
	}
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get settings: %w", err)
	}
	h.warnOfSettings(w)
	return writeSettings(w, meta, ifNoneMatch, view.SettingsRevision, newSettingsBody(view.Settings))
}

// putSettings replaces the settings of the store.
func (h *Handler) putSettings(w http.ResponseWriter, r *http.Request, to target) error {
	condition, err := readPrecondition(r.Header)
	if err != nil {
		return err
	}
	var body settingsBody
	if err := h.readJSON(r, maxSettingsBytes, &body); err != nil {
		return err
	}
	// Treat a level that the store has passed as 0, which keeps the current level. An error would break the scripts
	// and saved settings of an earlier release on each new cluster, because that starts at the highest level.
	wantedLevel := body.FeatureLevel
	if wantedLevel < h.gate.FeatureLevel() {
		body.FeatureLevel = 0
	}
	settings, err := body.settings()
	if err != nil {
		return err
	}
	result, err := to.call.PutSettings(r.Context(), config.PutSettings{Settings: settings, If: condition})
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	h.warnOfSettings(w)
	if level := h.gate.FeatureLevel(); wantedLevel != 0 && wantedLevel < level {
		w.Header().Add("Conclave-Warning", fmt.Sprintf("the feature level can't be lowered and stays at %d", level))
	}
	w.Header()["Etag"] = []string{etag(result.Revision, formRaw)}
	setLength(w.Header(), 0)
	return nil
}

// deleteSettings resets the store's settings to their defaults.
func (h *Handler) deleteSettings(w http.ResponseWriter, r *http.Request, to target) error {
	condition, err := readPrecondition(r.Header)
	if err != nil {
		return err
	}
	result, err := to.call.PutSettings(r.Context(), config.PutSettings{If: condition})
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	h.warnOfSettings(w)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// getNamespaceSettings serves GET of /v1/settings/{namespace}.
func (h *Handler) getNamespaceSettings(w http.ResponseWriter, r *http.Request, to target) error {
	ifNoneMatch, err := readTags(r.Header, "If-None-Match")
	if err != nil {
		return err
	}
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get the settings of %s: %w", to.namespace, err)
	}
	namespace := view.Namespace(to.namespace)
	if namespace.SettingsRevision == 0 {
		return &absentError{meta: meta, etag: etag(0, formRaw), cause: noSettings(to)}
	}
	return writeSettings(w, meta, ifNoneMatch, namespace.SettingsRevision, namespaceSettingsBody(namespace.Settings))
}

func noSettings(to target) error {
	return problem.SettingsNotFound.Because("%s has no settings of its own", to.namespace)
}

// putNamespaceSettings replaces the settings of a namespace, which need not have
// any keys.
func (h *Handler) putNamespaceSettings(w http.ResponseWriter, r *http.Request, to target) error {
	condition, err := readPrecondition(r.Header)
	if err != nil {
		return err
	}
	var body namespaceSettingsBody
	if err := h.readJSON(r, maxSettingsBytes, &body); err != nil {
		return err
	}
	if body.QuotaBytes == 0 {
		return problem.Malformed.Because("the body: quotaBytes is required; use DELETE to remove the quota")
	}
	result, err := to.call.PutNamespaceSettings(r.Context(), config.PutNamespaceSettings{
		Namespace:         to.namespace,
		NamespaceSettings: config.NamespaceSettings(body),
		If:                condition,
	})
	if err != nil {
		return err
	}
	writeUpsertResult(w, result)
	return nil
}

// deleteNamespaceSettings removes a namespace's settings.
func (h *Handler) deleteNamespaceSettings(w http.ResponseWriter, r *http.Request, to target) error {
	condition, err := readPrecondition(r.Header)
	if err != nil {
		return err
	}
	result, err := to.call.PutNamespaceSettings(r.Context(),
		config.PutNamespaceSettings{Namespace: to.namespace, If: condition})
	if errors.Is(err, config.ErrNotFound) {
		return problem.WithResult(result, noSettings(to))
	}
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), metaOfWrite(result))
	w.WriteHeader(http.StatusNoContent)
	return nil
}
