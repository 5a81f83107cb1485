package command

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// adapterRounds is how often an adapter tries each endpoint. The backoff over these rounds outlasts an
	// election.
	adapterRounds          = 8
	adapterIdleConnections = 64
)

// OpenForAdapter returns a client for a command that serves other programs, such as "conclave consul". With
// forwardsTokens, each request carries its caller's token, so the client has no credentials, whatever the
// environment holds. wrap decorates the client's transport, and onWarning gets the nodes' warnings.
func OpenForAdapter(
	env *Env, forwardsTokens bool, wrap func(*http.Transport) http.RoundTripper, onWarning func(string),
) (*client.Client, error) {
	if forwardsTokens {
		if err := refuseOwnCredentials(env); err != nil {
			return nil, err
		}
		// A saved context could add a client certificate, so it isn't applied.
		env.noContext = true
	}
	if err := env.ReachCluster("endpoint", "CONCLAVE_ENDPOINT", env.Endpoints); err != nil {
		return nil, err
	}
	if !forwardsTokens {
		if err := env.logIn(); err != nil {
			return nil, err
		}
	}
	transport, err := env.Transport()
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = adapterIdleConnections
	env.compareEndpoints(transport, onWarning)
	return env.Login.newClient(client.Options{
		Endpoints: env.Endpoints, HTTPClient: &http.Client{Transport: wrap(transport)},
		Attempts: adapterRounds * len(env.Endpoints), PauseMax: backoffMax, OnWarning: onWarning,
	})
}

// refuseOwnCredentials returns an error if the user gave a token flag or a client certificate.
func refuseOwnCredentials(env *Env) error {
	given := env.GivenFlags("client-token-file", "admin-token-file", "token-file", "service-account", "admin")
	if len(given) > 0 {
		return fmt.Errorf("--forward-tokens uses only the callers' tokens; remove --%s", given[0].Name)
	}
	if env.TLS.Certificate != "" {
		return errors.New("--forward-tokens uses only the callers' tokens; remove --cert or CONCLAVE_CERT")
	}
	return nil
}
