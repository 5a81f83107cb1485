package threeway

// Versions holds the three inputs of a revert. Before is the version before the revision that is being undone,
// After is the version that the revision wrote, and Current is the latest version.
type Versions[T any] struct{ Before, After, Current T }

// All returns the versions, oldest first.
func (v Versions[T]) All() []T { return []T{v.Before, v.After, v.Current} }
