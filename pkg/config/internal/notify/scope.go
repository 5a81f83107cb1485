package notify

// Scope selects the keys of a watch.
type Scope struct {
	kind      scopeKind
	namespace string
	name      string // key or prefix
}

type scopeKind uint8

const (
	scopeAll scopeKind = iota
	scopeKey
	scopePrefix
)

// WatchAll selects every key of every namespace. It is the zero Scope.
func WatchAll() Scope { return Scope{} }

// WatchKey selects one key, which need not exist.
func WatchKey(namespace, key string) Scope { return Scope{scopeKey, namespace, key} }

// WatchPrefix selects the keys of a namespace that start with prefix, which may be empty.
func WatchPrefix(namespace, prefix string) Scope { return Scope{scopePrefix, namespace, prefix} }

// NamespaceOf returns the namespace of a scope.
func NamespaceOf(s Scope) string { return s.namespace }

// PrefixOf returns the prefix of a scope from WatchPrefix.
func PrefixOf(s Scope) string { return s.name }
