package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/audit"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

var accessModes = []access.Mode{access.Open, access.Report, access.Enforced}

// initialFloor returns InitialAccessMode until the store has its own floor.
func (n *node) initialFloor(policy *access.Policy) access.Mode {
	if policy.MinimumMode() != "" {
		return ""
	}
	return n.options.InitialAccessMode
}

// storeInitialFloor has the leader write InitialAccessMode, so that it outlasts the flag.
func (n *node) storeInitialFloor(ctx context.Context) {
	view := n.state.View()
	mode := n.initialFloor(view.Access())
	if mode == "" || !n.leads() || view.Settings.FeatureLevel < config.AccessLevel {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ownWriteTimeout)
	defer cancel()
	if err := n.writeFloor(ctx, view, mode); err != nil {
		n.options.Logger.Debug("storing the initial access mode failed; the next survey retries", "error", err)
	}
}

// changeFloor carries out StoreChange.AccessMode. It retries a conflict until ctx ends.
func (n *node) changeFloor(ctx context.Context, change admin.StoreChange) error {
	mode := access.Mode(change.AccessMode)
	if !slices.Contains(accessModes, mode) {
		return invalidChange("accessMode is %.40q; use open, report or enforced", mode)
	}
	if change != (admin.StoreChange{AccessMode: change.AccessMode}) {
		return invalidChange("accessMode takes its own revision; send the other fields in a separate request")
	}
	for {
		view, err := n.currentView(ctx)
		if err != nil || view.Access().MinimumMode() == mode {
			return storeProblem(err)
		}
		if level := view.Settings.FeatureLevel; level < config.AccessLevel {
			return &admin.Problem{
				Status: http.StatusConflict, Code: admin.CodeFeatureLevel, Title: "The feature level is too low for access modes",
				Detail: fmt.Sprintf("the store is at feature level %d; raise it to %d first", level, config.AccessLevel),
			}
		}
		if err := n.writeFloor(ctx, view, mode); !errors.Is(err, config.ErrConflict) {
			return storeProblem(err)
		}
	}
}

// writeFloor sets minimumMode, unless the store's document has changed since view.
func (n *node) writeFloor(ctx context.Context, view *config.View, mode access.Mode) error {
	set := config.SetAccess{Document: new(access.Document), If: config.IfAbsent()}
	if current, revision := view.AccessDocument(""); current != nil {
		*set.Document, set.If = *current, config.IfRevision(revision)
	}
	set.Document.MinimumMode = mode
	entry := audit.For(access.Caller{Name: access.Admin}, access.Need{Right: access.Access})
	entry.Decision, entry.Outcome = audit.Allowed, "ok"
	_, err := n.store.SetAccess(ctx, set)
	switch {
	case err == nil:
		n.options.Logger.Info("set the minimum access mode", "mode", mode)
	case errors.Is(err, config.ErrOutcomeUnknown):
		entry.Outcome = admin.CodeOutcomeUnknown
	default:
		return err
	}
	n.audit.Record(entry)
	return err
}

// effectiveModes returns the default mode, and the namespaces with a document by mode.
func (n *node) effectiveModes(policy *access.Policy) (access.Mode, map[access.Mode][]string) {
	floor, namespaces := n.initialFloor(policy), make(map[access.Mode][]string)
	for _, name := range policy.Namespaces() {
		mode := access.Stricter(floor, policy.Mode(name))
		namespaces[mode] = append(namespaces[mode], name)
	}
	return access.Stricter(floor, policy.DefaultMode()), namespaces
}

func (n *node) accessStatus() *admin.Access {
	policy, keys := n.state.View().Access(), n.callers.Status()
	defaultMode, namespaces := n.effectiveModes(policy)
	first := func(names []string) []string { return names[:min(len(names), admin.MaxListedNamespaces)] }
	return &admin.Access{
		MinimumMode: string(policy.MinimumMode()), InitialMode: string(n.initialFloor(policy)), DefaultMode: string(defaultMode),
		OpenNamespaces: first(namespaces[access.Open]), ReportNamespaces: first(namespaces[access.Report]),
		KeyIDs: keys.KeyIDs, IdentityError: keys.FileError, UnknownKeyTime: keys.UnknownKeyTime,
	}
}
