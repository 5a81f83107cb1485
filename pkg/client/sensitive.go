package client

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/conclave-dev/conclave/pkg/access"
)

// Sensitive collects the sensitive prefixes that replies name. Nodes return the values
// under these prefixes like other values; a program that displays or logs values should hide
// them. The zero value is empty. It is safe for concurrent use.
type Sensitive struct {
	mu sync.Mutex
	// names is the set of prefixes, each as NAMESPACE/PREFIX or as access.AllSensitive.
	names map[string]bool
}

type sensitiveKey struct{}

// WithSensitive returns a context whose calls record sensitive prefixes in s. A call records the prefixes that
// overlap its request before it returns or yields a value, even if the key is absent or unchanged.
func WithSensitive(ctx context.Context, s *Sensitive) context.Context {
	return context.WithValue(ctx, sensitiveKey{}, s)
}

// Add marks the keys of a namespace that start with prefix.
func (s *Sensitive) Add(namespace, prefix string) { s.add(namespace + "/" + prefix) }

func (s *Sensitive) add(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil {
		s.names = map[string]bool{}
	}
	s.names[name] = true
}

// Any reports whether s has any prefix. If a render recorded one, the whole document is sensitive.
func (s *Sensitive) Any() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.names) > 0
}

// Covers reports whether a key is under one of the prefixes. The namespace "" stands for any.
func (s *Sensitive) Covers(namespace, key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.names {
		prefixNamespace, prefix, _ := strings.Cut(name, "/")
		inNamespace := namespace == "" || namespace == prefixNamespace
		if name == access.AllSensitive || (inNamespace && strings.HasPrefix(key, prefix)) {
			return true
		}
	}
	return false
}

// Prefixes returns the sorted prefixes, each as NAMESPACE/PREFIX or as access.AllSensitive.
func (s *Sensitive) Prefixes() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.names))
}

// noteSensitive passes a reply's prefixes to the context's Sensitive, if it has one.
func noteSensitive(ctx context.Context, header http.Header) {
	for _, value := range header[access.SensitiveHeader] {
		if s, _ := ctx.Value(sensitiveKey{}).(*Sensitive); s != nil {
			for _, name := range access.ParseSensitive(value) {
				s.add(name)
			}
		}
	}
}
