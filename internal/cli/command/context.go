package command

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/login"
	"github.com/conclave-dev/conclave/internal/system/atomicfile"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

const contextsBytesMax = 1 << 20

// SavedContext holds the connection settings for one cluster. It stores the names of credential files, never a
// secret.
type SavedContext struct {
	Name      string   `json:"name"`
	Endpoints []string `json:"endpoints"`
	CA        string   `json:"ca,omitempty"`
	Cert      string   `json:"cert,omitempty"`
	CertKey   string   `json:"certKey,omitempty"`
	TokenFile string   `json:"clientTokenFile,omitempty"`
}

// Contexts is the user's file of saved contexts.
type Contexts struct {
	Current  string         `json:"current,omitempty"`
	Contexts []SavedContext `json:"contexts"`
	path     string
}

// ReadContexts reads the user's saved contexts. The result is empty if the file or the home directory doesn't
// exist.
func (env *Env) ReadContexts() (*Contexts, error) {
	saved := &Contexts{}
	if sessions := login.OpenStore(env.Getenv).Path; sessions != "" {
		saved.path = filepath.Join(filepath.Dir(sessions), "contexts.json")
	}
	if _, err := os.Stat(saved.path); err != nil {
		return saved, nil // Many containers have a home directory that the user can't enter.
	}
	data, err := bounded.ReadFile(saved.path, contextsBytesMax)
	if err == nil {
		err = json.Unmarshal(data, saved)
	}
	if err != nil {
		return nil, fmt.Errorf("the saved contexts in %s: %w; correct or remove the file", saved.path, err)
	}
	return saved, nil
}

// Write replaces the file.
func (c *Contexts) Write() error {
	if c.path == "" {
		return errors.New("there is no directory for contexts; set HOME or XDG_CONFIG_HOME")
	}
	data, _ := json.MarshalIndent(c, "", "  ") // It has only strings.
	return cmp.Or(os.MkdirAll(filepath.Dir(c.path), 0o700), atomicfile.Write(c.path, append(data, '\n')))
}

// Find returns the index of the named context.
func (c *Contexts) Find(name string) (int, error) {
	for i := range c.Contexts {
		if c.Contexts[i].Name == name {
			return i, nil
		}
	}
	return -1, fmt.Errorf("no context is named %q; list them with: conclave context list", name)
}

// ApplyContext fills in the connection settings that no flag or variable sets from the selected context. If a flag or
// variable names the cluster, it ignores the context, so that the context's token never goes to another cluster.
//
// No flag selects a saved context. --context already selects a kubeconfig context, and the same name could mean another
// cluster in contexts.json.
func (env *Env) ApplyContext() error {
	hasEndpoint := env.Changed("endpoint") || env.Getenv("CONCLAVE_ENDPOINT") != ""
	usesKubectl := env.kubeRequested() || strings.HasPrefix(env.Name, "kubectl-")
	if env.noContext || hasEndpoint || usesKubectl {
		return nil
	}
	saved, err := env.ReadContexts()
	if err != nil {
		return err
	}
	name := cmp.Or(env.Getenv("CONCLAVE_CONTEXT"), saved.Current)
	if name == "" {
		return nil
	}
	index, err := saved.Find(name)
	if err != nil {
		return err
	}

	selected := saved.Contexts[index]
	env.contextName = selected.Name
	env.noContext = true // Apply it only once.
	env.Endpoints = selected.Endpoints
	env.TLS.CA = cmp.Or(env.TLS.CA, selected.CA)
	if !env.userGaveCredentials() {
		env.TLS.Certificate = selected.Cert
		env.TLS.Key = selected.CertKey
		env.Login.contextFile = selected.TokenFile
	}
	return nil
}

// userGaveCredentials reports whether a flag or variable selects a client certificate or a token.
// CONCLAVE_ADMIN_TOKEN does not count, because it is meant for the operations ports.
func (env *Env) userGaveCredentials() bool {
	return env.TLS.Certificate != "" ||
		hasTokenVariable(env, "CONCLAVE_CLIENT_TOKEN") ||
		len(env.GivenFlags("client-token-file", "admin-token-file", "token-file", "admin")) > 0
}
