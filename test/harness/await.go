package harness

import (
	"errors"
	"testing"
	"time"
)

// Timeout is the default limit of a wait. It is far above what a busy machine needs.
const Timeout = time.Minute

// Await polls until done returns nil. After Timeout, it fails the test with done's last error.
func Await(t testing.TB, what string, done func() error) {
	t.Helper()
	AwaitWithin(t, what, Timeout, done)
}

// AwaitWithin is like Await, with the given limit. The poll interval grows from 1 ms to 50 ms.
func AwaitWithin(t testing.TB, what string, limit time.Duration, done func() error) {
	t.Helper()
	began := time.Now()
	for err := done(); err != nil; err = done() {
		waited := time.Since(began)
		if waited > limit {
			t.Fatalf("%s: not within %v: %v", what, limit, err)
		}
		time.Sleep(min(time.Millisecond+waited/50, 50*time.Millisecond))
	}
}

var errFalse = errors.New("the condition is still false")

// Until is like Await, for a condition that returns a bool.
func Until(t testing.TB, what string, done func() bool) {
	t.Helper()
	Await(t, what, func() error {
		if done() {
			return nil
		}
		return errFalse
	})
}
