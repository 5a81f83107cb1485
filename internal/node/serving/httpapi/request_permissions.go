package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// routePermissions describes the permissions that a route requires, and on which keys.
type routePermissions struct {
	scope  scope
	rights []access.Right
}

// scope says where a request names the keys on which it needs permissions.
type scope uint8

const (
	// public routes need no credentials.
	public scope = iota + 1
	// anyCaller routes accept anonymous, and check only credentials that are sent.
	anyCaller
	// anyIdentity routes need no permission, but valid credentials if the store's default access mode is
	// enforced.
	anyIdentity
	// pathKey is the key in the request's path.
	pathKey
	// pathPrefix is the prefix in the request's path.
	pathPrefix
	// queryPrefix is the query parameter prefix.
	queryPrefix
	// prefixOrChannel accepts permissions on queryPrefix, or else on the layers of the channel that the request
	// names. The layers are the folders that it covers, such as base/ and prod/. With this scope and the next
	// two, the handler must still check each channel or release that it returns.
	prefixOrChannel
	// prefixOrChannels is like prefixOrChannel, but the layers of any channel suffice.
	prefixOrChannels
	// prefixOrReleases is the same for the named release, or for any release if the request names none.
	prefixOrReleases
	// queryLayers is the prefixes that a render merges: the parameters prefix and overlay. If the query has the
	// parameter key, it is only the named keys under each of them. A render that names only a channel merges the
	// channel's layers.
	queryLayers
	// wholeNamespace is the path's namespace, or the store if the path names no namespace.
	wholeNamespace
	// inBody routes name their keys in the body. The handler must pass the required permissions to Call.Admit.
	// Until then, the call refuses every read and write.
	inBody
)

// permissionsOn returns the requirement that the caller has all of rights on the keys of a scope.
func permissionsOn(s scope, rights ...access.Right) routePermissions {
	return routePermissions{scope: s, rights: rights}
}

// isDeclared reports whether a route's permissions are filled in consistently. The scopes from pathKey on name
// keys, and need at least one right. The earlier scopes must have no rights.
func (p routePermissions) isDeclared() bool {
	namesKeys := p.scope >= pathKey
	hasRights := len(p.rights) > 0
	return p.scope != 0 && namesKeys == hasRights
}

// appendTo appends the permissions that a request needs on the keys in its path and query.
func (p routePermissions) appendTo(list []access.Need, to target) ([]access.Need, error) {
	name := to.name
	if p.scope == queryPrefix || p.scope == queryLayers {
		name = to.query.Get("prefix")
		if err := config.CheckPrefix(name); err != nil {
			return nil, err
		}
	}
	if p.scope == queryLayers && to.query.Has("key") {
		return appendSources(list, to)
	}
	for _, right := range p.rights {
		list = append(list, access.Need{Right: right, Namespace: to.namespace, Name: name, Prefix: p.scope != pathKey})
	}
	return appendOverlays(list, to)
}

// appendOverlays appends the read permission on each overlay of a render.
func appendOverlays(list []access.Need, to target) ([]access.Need, error) {
	overlays := to.query["overlay"]
	if len(overlays) > document.MaxOverlays {
		return nil, problem.Malformed.Because("there are %d overlays; the limit is %d", len(overlays), document.MaxOverlays)
	}
	for i, overlay := range overlays {
		if overlay == "" { // usually a script's unset variable
			return nil, problem.Malformed.Because("overlay %d is empty; name a prefix or omit it", i+1)
		}
		if err := config.CheckPrefix(overlay); err != nil {
			return nil, fmt.Errorf("overlay %d: %w", i+1, err)
		}
		list = append(list, access.Need{Right: access.Read, Namespace: to.namespace, Name: overlay, Prefix: true})
	}
	return list, nil
}

// appendSources appends the read permission on each key that a render of named keys may read, whether or not the
// key exists. For ?prefix=base/&overlay=prod/&key=app.yaml, those are base/app.yaml and prod/app.yaml.
func appendSources(list []access.Need, to target) ([]access.Need, error) {
	// Only validate the overlays. The caller needs no permission on their whole prefixes.
	if _, err := appendOverlays(nil, to); err != nil {
		return nil, err
	}
	if err := checkFileKeys(to.query["key"]); err != nil {
		return nil, err
	}
	sources := renderKey(to).Sources()
	for _, source := range sources {
		if err := config.CheckKey(source); err != nil {
			return nil, fmt.Errorf("a key with its prefix: %w", err)
		}
		list = append(list, access.Need{Right: access.Read, Namespace: to.namespace, Name: source})
	}
	if err := rendercache.CheckSources(sources); err != nil {
		return nil, err
	}
	return list, nil
}

// checkFileKeys validates the values of a render's parameter key.
func checkFileKeys(keys []string) error {
	if len(keys) > document.MaxFileKeys {
		return problem.Malformed.Because("there are %d keys; the limit is %d", len(keys), document.MaxFileKeys)
	}
	for i, key := range keys {
		if err := config.CheckKey(key); err != nil {
			return fmt.Errorf("key %d: %w", i+1, err)
		}
		if slices.Contains(keys[:i], key) {
			return problem.Malformed.Because("key %q is given twice; remove one", key)
		}
	}
	return nil
}

// isShortForm reports whether a render names a channel, and leaves the choice of layers to it.
func isShortForm(query url.Values) bool {
	return query.Has("channel") && query.Get("prefix") == "" && !query.Has("overlay")
}

// admitShortForm checks the permissions that the render would need if it named its channel's layers.
func admitShortForm(ctx context.Context, to target) error {
	name := to.query.Get("channel")
	if err := cmp.Or(checkFileKeys(to.query["key"]), config.CheckChannelName(name)); err != nil {
		return err
	}
	return to.call.AdmitShortForm(ctx, renderKey(to), name)
}

// need returns a permission on the item's key or prefix. The item must be valid.
func (i *batchItem) need(right access.Right) access.Need {
	if i.Key != nil {
		return access.Need{Right: right, Namespace: i.Namespace, Name: *i.Key}
	}
	return access.Need{Right: right, Namespace: i.Namespace, Name: *i.Prefix, Prefix: true}
}

func (b *batchBody) needs() (list []access.Need) {
	for i := range b.Items {
		list = append(list, b.Items[i].need(access.Read))
	}
	return list
}

// txnNeeds returns the permissions for a transaction's conditions and both its branches, regardless of which
// branch will run.
func txnNeeds(txn *config.Txn) (list []access.Need, err error) {
	for _, condition := range txn.If {
		list = append(list, access.Need{Right: access.Read, Namespace: txn.Namespace, Name: condition.Key})
	}
	for _, o := range slices.Concat(txn.Then, txn.Else) {
		right := access.Write
		if o.Kind == config.OperationGet {
			right = access.Read
		}
		list = append(list, access.Need{Right: right, Namespace: txn.Namespace, Name: o.Key})
	}
	badKey := func(n access.Need) bool { return config.CheckKey(n.Name) != nil }
	tooLong := max(len(txn.If), len(txn.Then)+len(txn.Else)) > config.MaxTxnOperations
	if len(list) == 0 || tooLong || config.CheckNamespace(txn.Namespace) != nil || slices.ContainsFunc(list, badKey) {
		// The store would refuse an invalid transaction later, but by then its names would be in the audit log.
		// So validate it now. Encode is called only for its error.
		_, err = txn.Encode()
	}
	// An empty transaction needs the write permission on its whole namespace.
	if len(list) == 0 {
		list = append(list, access.Need{Right: access.Write, Namespace: txn.Namespace, Prefix: true})
	}
	return list, err
}

// rollbackNeeds returns the permissions for a rollback. A dry run also needs the read permission, because it
// shows values. So does the condition From, which reveals whether keys under a prefix have changed.
func rollbackNeeds(r *config.Rollback, dryRun bool) []access.Need {
	list := []access.Need{{Right: access.Rollback, Namespace: r.Namespace, Name: r.Prefix, Prefix: true}}
	if dryRun || r.From != 0 {
		list = append(list, access.Need{Right: access.Read, Namespace: r.Namespace, Name: r.Prefix, Prefix: true})
	}
	return list
}

// admitByLayers checks a permission on the query's prefix, or else on the layers of a channel or release in the
// scope.
func (s scope) admitByLayers(ctx context.Context, to target, right access.Right) error {
	within := to.query.Get("prefix")
	if err := config.CheckPrefix(within); err != nil {
		return err
	}
	return to.call.AdmitByLayers(ctx, within, right, func(view *config.View) []gate.Extent {
		return s.extents(view, to)
	})
}

// extents returns the prefix and layers of each channel or release that a request names.
func (s scope) extents(view *config.View, to target) (extents []gate.Extent) {
	if s == prefixOrReleases {
		for _, release := range view.Releases(to.namespace) {
			if to.name == "" || to.name == release.Name {
				extents = append(extents, gate.ReleaseExtent(release))
			}
		}
		return extents
	}
	name := cmp.Or(to.name, to.query.Get("channel"))
	for _, channel := range view.Channels(to.namespace) {
		if s == prefixOrChannels || name == channel.Name {
			extents = append(extents, gate.ChannelExtent(channel))
			if wider := rollout.WithCandidateLayers(view, to.namespace, channel); wider != channel {
				extents = append(extents, gate.ChannelExtent(wider))
			}
		}
	}
	return extents
}
