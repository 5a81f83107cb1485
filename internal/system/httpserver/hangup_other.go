//go:build !linux && !darwin

package httpserver

// socketHungUp can't see past unread input on this system, so every client counts as present.
func socketHungUp(uintptr) bool { return false }
