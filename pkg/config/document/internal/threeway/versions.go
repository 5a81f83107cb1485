package threeway

// Versions holds the three versions of a revert: Then is the one before the revision, Made is
// what the revision wrote, and Now is the current one.
type Versions[T any] struct{ Then, Made, Now T }

// All returns the versions, oldest first.
func (v Versions[T]) All() []T { return []T{v.Then, v.Made, v.Now} }
