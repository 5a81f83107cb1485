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
	if given := env.GivenFlags("client-token-file", "admin-token-file", "token-file",
		"service-account", "admin"); forwardsTokens && len(given) > 0 {
		return nil, fmt.Errorf("--forward-tokens uses only the callers' tokens; remove --%s", given[0].Name)
	}
	if forwardsTokens && env.TLS.Certificate != "" {
		return nil, errors.New("--forward-tokens uses only the callers' tokens; remove --cert or CONCLAVE_CERT")
	}
	// A saved context could add a client certificate, so it isn't applied when tokens are forwarded.
	env.noContext = env.noContext || forwardsTokens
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
