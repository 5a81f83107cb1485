package login

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/atomicfile"
)

const (
	// maxSessions limits the file. A further sign-in drops the oldest.
	maxSessions  = 100
	maxFileBytes = 16 << 20
)

// ErrNoHome means that the Store has no Path.
var ErrNoHome = errors.New("there is no directory for your tokens; set HOME or XDG_CONFIG_HOME")

// Session is a sign-in to one cluster. After a logout it has no tokens, but still records that the user trusts
// the provider.
type Session struct {
	// Targets are the names by which the user reached the cluster: its endpoint URLs, or its RaftCluster. They
	// never come from a node, which could otherwise claim another cluster's session.
	Targets  []string   `json:"targets"`
	Provider admin.OIDC `json:"provider"`
	Tokens
}

// covers reports whether targets is not empty, and the session has all of them.
func (s *Session) covers(targets []string) bool {
	for _, target := range targets {
		if !slices.Contains(s.Targets, target) {
			return false
		}
	}
	return len(targets) > 0
}

func (s *Session) overlaps(targets []string) bool {
	return slices.ContainsFunc(targets, func(t string) bool { return slices.Contains(s.Targets, t) })
}

// Store is the user's file of sessions.
type Store struct {
	// Path is empty for a user without a home directory.
	Path string
}

// OpenStore finds the file through the environment. It reads nothing yet.
func OpenStore(getenv func(string) string) Store {
	dir := getenv("XDG_CONFIG_HOME")
	switch {
	case filepath.IsAbs(dir):
	case runtime.GOOS == "windows":
		dir = getenv("LocalAppData")
	default:
		dir = filepath.Join(getenv("HOME"), ".config")
	}
	if !filepath.IsAbs(dir) {
		return Store{}
	}
	return Store{filepath.Join(dir, "conclave", "logins.json")}
}

// exists reports whether the file exists. It is false if the user can't enter the home directory, as in many
// containers.
func (s Store) exists() bool {
	_, err := os.Stat(s.Path)
	return err == nil
}

func (s Store) read() (sessions []Session, _ error) {
	file, err := os.Open(s.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	// Drop the decoder's error, which can quote a token.
	if json.NewDecoder(io.LimitReader(file, maxFileBytes)).Decode(&sessions) != nil {
		return nil, fmt.Errorf("%s is damaged; remove it and sign in again", s.Path)
	}
	return sessions, nil
}

// update edits the sessions under the file lock. It writes the file unless edit returns nil.
func (s Store) update(ctx context.Context, edit func([]Session) []Session) error {
	if s.Path == "" {
		return ErrNoHome
	}
	if err := os.MkdirAll(filepath.Dir(s.Path), 0o700); err != nil {
		return err
	}
	unlock, err := lock(ctx, s.Path+".lock")
	if err != nil {
		return err
	}
	defer unlock()
	sessions, err := s.read()
	if err != nil {
		return err
	}
	sessions = edit(sessions)
	if sessions == nil {
		return nil
	}
	data, err := json.MarshalIndent(sessions, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(s.Path, data)
}

// Find returns the session that covers all targets, or the zero value.
func (s Store) Find(ctx context.Context, targets []string) (Session, error) {
	if !s.exists() {
		return Session{}, nil
	}
	if runtime.GOOS == "windows" { // Windows can't replace an open file, so readers take the lock too.
		unlock, err := lock(ctx, s.Path+".lock")
		if err != nil {
			return Session{}, err
		}
		defer unlock()
	}
	sessions, err := s.read()
	return *find(sessions, targets), err
}

// find returns the first session that covers all targets, or an empty session. It never returns nil.
func find(sessions []Session, targets []string) *Session {
	for i := range sessions {
		if sessions[i].covers(targets) {
			return &sessions[i]
		}
	}
	return new(Session)
}

// Save adds a session, and removes its targets from all other sessions.
func (s Store) Save(ctx context.Context, session Session) error {
	return s.update(ctx, func(sessions []Session) []Session {
		for i := range sessions {
			sessions[i].Targets = slices.DeleteFunc(sessions[i].Targets, func(t string) bool {
				return slices.Contains(session.Targets, t)
			})
		}
		sessions = slices.DeleteFunc(sessions, func(old Session) bool { return len(old.Targets) == 0 })
		sessions = append(sessions, session)
		return sessions[max(0, len(sessions)-maxSessions):]
	})
}

// Forget removes the tokens of each session that has one of the targets, and returns those sessions as they were.
func (s Store) Forget(ctx context.Context, targets []string) (ended []Session, err error) {
	if !s.exists() {
		return nil, nil
	}
	err = s.update(ctx, func(sessions []Session) []Session {
		for i := range sessions {
			if sessions[i].ID != "" && sessions[i].overlaps(targets) {
				ended = append(ended, sessions[i])
				sessions[i].Tokens = Tokens{}
			}
		}
		return sessions
	})
	return ended, err
}

// Token returns a current ID token for the targets, or "" if the user isn't signed in.
// If a refresh fails, it returns the old token until that expires.
func (s Store) Token(ctx context.Context, targets []string) (string, error) {
	session, err := s.Find(ctx, targets)
	if err != nil || session.ID == "" || time.Now().Before(session.Renew) {
		return session.ID, err
	}
	return s.renewToken(ctx, targets, session)
}

// renewToken refreshes a session unless another process has done so since it was read. It returns the ID token
// to use.
func (s Store) renewToken(ctx context.Context, targets []string, session Session) (string, error) {
	var refreshErr error
	// Providers end a session whose refresh token is used twice, hence the lock.
	err := s.update(ctx, func(sessions []Session) []Session {
		current := find(sessions, targets)
		// Compare Renew too, because a refresh within the same second may return the same ID token.
		if current.ID != session.ID || !current.Renew.Equal(session.Renew) {
			session = *current // Another process has updated the session.
			return nil
		}
		refreshErr = current.renew(ctx)
		session = *current
		if refreshErr != nil {
			return nil
		}
		return sessions
	})
	switch {
	case err != nil:
		return "", fmt.Errorf("renew your sign-in: %w", err)
	case refreshErr == nil || time.Now().Before(session.Expires):
		return session.ID, nil
	case errors.Is(refreshErr, ErrEnded):
		return "", refreshErr
	}
	return "", fmt.Errorf("renew your sign-in: %w", refreshErr)
}

func (s *Session) renew(ctx context.Context) error {
	if s.Refresh == "" {
		return fmt.Errorf("%w: the ID token expired, and the provider gave no refresh token", ErrEnded)
	}
	provider, err := Discover(ctx, s.Provider)
	if err != nil {
		return err
	}
	// The provider may replace the refresh token, and a cancelled request would lose the new one. So ctx doesn't
	// cancel the request; the HTTP client's timeout still applies.
	tokens, err := provider.refresh(context.WithoutCancel(ctx), s.Refresh)
	if err == nil {
		s.Tokens = tokens
	}
	return err
}
