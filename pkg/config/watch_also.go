package config

// Also is Changed for a further scope, which takes no place among the watches. The
// caller must call stop once, before Close.
func (w *Watch) Also(scope Scope) (changed <-chan struct{}, stop func()) {
	hub := &w.store.state.hub
	t := hub.subscribe(scope)
	return t.changed, func() { hub.release(scope, t) }
}
