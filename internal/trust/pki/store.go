package pki

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Options configure a Store. Dir is required.
type Options struct {
	// Dir is the directory with the files.
	Dir string
	// RequireCAs makes the CA bundle mandatory. Without it, the bundle is optional at first, but Reload refuses
	// its later removal.
	// CAsUnused allows that removal. Set it if no handshake verifies peers against the bundle.
	RequireCAs, CAsUnused bool
	// Usages lists the extended key usages that the certificate must allow: server or client authentication.
	Usages []x509.ExtKeyUsage
	// Check, if not nil, can reject a certificate, for example because it was issued to another holder.
	Check func(*x509.Certificate) error
	// Interval is how often Watch looks at the files. Default 1 s.
	Interval time.Duration
	// Now returns the current time. Default time.Now.
	Now func() time.Time
	// Logger receives reloads, unusable files and warnings of expiry. Default slog.Default().
	Logger *slog.Logger
}

// A Store holds the certificate, key and CAs from a directory, and reloads them when the files change. It is
// safe for concurrent use.
type Store struct {
	options Options
	current atomic.Pointer[Material]
	// failing is set while the files on disk are unusable.
	failing atomic.Bool

	mu sync.Mutex // Serializes Reload, and guards the fields below.
	// loggedError is the last reload error that was logged. It isn't logged again.
	loggedError string
	// loggedStage is the last expiry stage that was logged for the current certificate.
	loggedStage expiryStage
}

// Open loads a certificate directory. It accepts a certificate outside its validity period, so that a service
// can start, and recovers once the certificate is renewed. Any other problem is an error.
func Open(o Options) (*Store, error) {
	o.Interval = cmp.Or(o.Interval, time.Second)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Now == nil {
		o.Now = time.Now
	}
	s := &Store{options: o}
	raw, err := readFiles(o.Dir, o.RequireCAs)
	if err != nil {
		return nil, err
	}
	m, err := s.parseAndCheck(raw)
	if err != nil {
		return nil, err
	}
	s.current.Store(m)
	s.logExpiry(m)
	return s, nil
}

// Current returns the certificate, key and CAs in use.
func (s *Store) Current() *Material { return s.current.Load() }

// Failing reports whether the files on disk are unusable, so that the store still uses their previous content.
func (s *Store) Failing() bool { return s.failing.Load() }

// Watch calls Reload at every Options.Interval, until ctx ends.
func (s *Store) Watch(ctx context.Context) {
	ticker := time.NewTicker(s.options.Interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			s.Reload()
		case <-ctx.Done():
			return
		}
	}
}

// Reload reads the files again, and switches to them if they are valid. Otherwise it logs the error and keeps
// the current material.
func (s *Store) Reload() {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.logExpiry(s.Current()) }()
	// Treat a vanished CA bundle as an error. Continuing without it would change which peers are trusted.
	mustKeepCAs := s.Current().CAs != nil && !s.options.CAsUnused
	raw, err := readFiles(s.options.Dir, s.options.RequireCAs || mustKeepCAs)
	if err == nil && s.Current().hasContent(raw) {
		s.failing.Store(false)
		s.loggedError = ""
		return
	}
	var next *Material
	if err == nil {
		next, err = s.parseAndCheck(raw)
	}
	if err == nil {
		err = s.checkValidityPeriod(next)
	}
	if err != nil {
		s.failing.Store(true)
		if s.loggedError != err.Error() {
			s.loggedError = err.Error()
			s.options.Logger.Error("the certificate on disk is unusable; keeping the previous one", "dir", s.options.Dir,
				"error", err, "expires", s.Current().NotAfter())
		}
		return
	}
	s.current.Store(next)
	s.failing.Store(false)
	s.loggedError, s.loggedStage = "", notExpiring
	s.options.Logger.Info("reloaded the certificate; new connections use it",
		"dir", s.options.Dir, "expires", next.NotAfter())
}

// parseAndCheck parses the files and runs all checks except the check of the validity period.
func (s *Store) parseAndCheck(raw pemFiles) (*Material, error) {
	m, err := parseMaterial(s.options.Dir, raw, s.options.Now(), s.options.Usages...)
	if err != nil {
		return nil, err
	}
	if s.options.Check != nil {
		if err := s.options.Check(m.Certificate.Leaf); err != nil {
			return nil, fmt.Errorf("%s: %w", s.options.Dir, err)
		}
	}
	return m, nil
}

// checkValidityPeriod returns an error if the certificate has expired or isn't valid yet.
func (s *Store) checkValidityPeriod(m *Material) error {
	leaf, now := m.Certificate.Leaf, s.options.Now()
	if now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
		return fmt.Errorf("%s: it is valid from %s to %s, and now it is %s", s.options.Dir,
			leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339), now.Format(time.RFC3339))
	}
	return nil
}

// expiryStage says how close a certificate is to its expiry.
type expiryStage int

const (
	notExpiring expiryStage = iota
	// expiringSoon means that less than a tenth of the lifetime is left.
	expiringSoon
	expired
)

// logExpiry logs once when the first certificate of the chain is about to expire, and once when it has expired.
func (s *Store) logExpiry(m *Material) {
	first, now := m.firstToExpire, s.options.Now()
	reached := notExpiring
	switch left := first.NotAfter.Sub(now); {
	case left < 0:
		reached = expired
	case left < first.NotAfter.Sub(first.NotBefore)/10:
		reached = expiringSoon
	}
	if reached <= s.loggedStage {
		return
	}
	s.loggedStage = reached
	log := s.options.Logger.With("dir", s.options.Dir)
	if !first.Equal(m.Certificate.Leaf) {
		log = log.With("ca", first.Subject.String())
	}
	if reached == expired {
		log.Error("the certificate has expired; renew it", "expired", first.NotAfter)
		return
	}
	log.Warn("the certificate expires soon", "expires", first.NotAfter)
}
