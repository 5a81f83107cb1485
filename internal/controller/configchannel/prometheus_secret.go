package configchannel

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"unicode"
)

// The keys of the Secret that the chart value prometheus.secretName names.
const (
	keyCA        = "ca.crt"
	keyToken     = "token"
	keyUsername  = "username"
	keyPassword  = "password"
	headerPrefix = "header."
)

// secret holds those keys, without the line break that often ends a file.
type secret map[string]string

// readSecret reads a mounted Secret. Its errors go into a status, after the words "the Secret", so they quote no
// value.
func readSecret(dir string) (secret, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("can't be read (%s)", causeOf(err))
	}
	s := secret{}
	for _, entry := range entries {
		key := entry.Name()
		known := key == keyCA || key == keyToken || key == keyUsername ||
			key == keyPassword || strings.HasPrefix(key, headerPrefix)
		if !known {
			continue
		}
		value, err := os.ReadFile(filepath.Join(dir, key))
		if err != nil {
			return nil, fmt.Errorf("has a key %s that can't be read (%s)", key, causeOf(err))
		}
		// An editor may have added a byte order mark.
		s[key] = strings.TrimRight(strings.TrimPrefix(string(value), "\ufeff"), "\r\n")
		if s[key] == "" {
			return nil, fmt.Errorf("has an empty key %s; fill or remove it", key)
		}
		if key != keyCA && strings.ContainsFunc(s[key], unicode.IsControl) {
			return nil, fmt.Errorf("has a control character in its key %s; write one line of UTF-8", key)
		}
	}
	return s, s.validate()
}

func (s secret) validate() error {
	switch {
	case len(s) == 0:
		return errors.New("doesn't exist in the operator's namespace, or has none of the keys ca.crt, token, username, password and header.NAME")
	case (s[keyUsername] == "") != (s[keyPassword] == ""):
		return errors.New("has only one of username and password; add the other")
	case s[keyToken] != "" && s[keyPassword] != "":
		return errors.New("has both a token and a password; remove one")
	}
	return nil
}

func (s secret) authorize(request *http.Request) {
	for key, value := range s {
		if name, ok := strings.CutPrefix(key, headerPrefix); ok {
			request.Header.Set(name, value)
		}
	}
	if s[keyToken] != "" {
		request.Header.Set("Authorization", "Bearer "+s[keyToken])
	}
	if s[keyPassword] != "" {
		request.SetBasicAuth(s[keyUsername], s[keyPassword])
	}
}

// transport returns the transport for one query. With a CA, it trusts only that, and keeps no connection.
func (s secret) transport() (http.RoundTripper, error) {
	if s[keyCA] == "" {
		return http.DefaultTransport, nil
	}
	trusted := x509.NewCertPool()
	if !trusted.AppendCertsFromPEM([]byte(s[keyCA])) {
		return nil, errors.New("has no PEM certificate in its key ca.crt")
	}
	config := &tls.Config{RootCAs: trusted, MinVersion: tls.VersionTLS12}
	return &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true}, nil
}
