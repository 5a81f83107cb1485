package command

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/login"
	"github.com/conclave-dev/conclave/pkg/client"
)

// SessionTargets returns the names under which the cluster's login session is stored. Call ReachCluster first.
func (env *Env) SessionTargets() (targets []string) {
	if c := env.Kube.Cluster; c != nil {
		return []string{"raftcluster:" + c.Namespace + "/" + c.Name + "/" + c.UID()}
	}
	for _, endpoint := range env.Endpoints {
		targets = append(targets, strings.TrimSuffix(endpoint, "/"))
	}
	return targets
}

// useSession selects the ID token of conclave login, if there is one. A session that has
// ended is an error, so that the command doesn't run as admin or anonymous instead.
func (env *Env) useSession() (found bool, err error) {
	store, targets := login.OpenStore(env.Getenv), env.SessionTargets()
	token := func(ctx context.Context) (string, error) {
		text, err := store.Token(ctx, targets)
		if errors.Is(err, login.ErrEnded) {
			err = fmt.Errorf("%w; run: %s login%s", err, env.ProgramName(), ConnectionFlags(env))
		}
		return text, err
	}
	creds := &env.Login
	if creds.Token, err = token(env.Cmd.Context()); err != nil {
		// This is not a usage error.
		env.Connected = true
		return true, err
	}
	creds.SignedIn = creds.Token != ""
	if creds.SignedIn {
		creds.renew = func(ctx context.Context) (string, error) {
			text, err := token(ctx)
			if text == "" && err == nil {
				err = errors.New("you signed out")
			}
			// Print the error here, because the client drops it and keeps its old token.
			if err != nil && ctx.Err() == nil {
				env.WarnOnce(err.Error())
			}
			return text, err
		}
	}
	return creds.SignedIn, nil
}

// CurrentToken returns the user's ID token, and renews it if it is about to expire. SignedIn must be set.
func (creds *Credentials) CurrentToken(ctx context.Context) (string, error) { return creds.renew(ctx) }

// OpenAs returns a client that sends this token, or none for "", whatever the flags and variables say.
func (env *Env) OpenAs(token string) (*client.Client, error) {
	if err := env.ReachCluster("endpoint", "CONCLAVE_ENDPOINT", env.Endpoints); err != nil {
		return nil, err
	}
	transport, err := env.Transport()
	if err != nil {
		return nil, err
	}
	c, err := client.New(client.Options{
		Endpoints: env.Endpoints, HTTPClient: &http.Client{Transport: transport},
		Attempts: attemptsMax, PauseMax: backoffMax, Token: token,
	})
	if err != nil {
		return nil, fmt.Errorf("--endpoint or CONCLAVE_ENDPOINT: %w", err)
	}
	env.Connected = true
	return c, nil
}
