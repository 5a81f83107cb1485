package main

import (
	"net/http"
	"os"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"
)

// The cluster's two registries, and the login of the private one.
const (
	openRegistry     = controlPlaneIP + ":5000"
	privateRegistry  = controlPlaneIP + ":5001"
	registryUser     = "tester"
	registryPassword = "secret"
)

// serveRegistry serves an empty OCI registry, with the API server's certificate. It returns only after a failure.
func (c *cluster) serveRegistry(address string) error {
	blobs := c.path("registries", address)
	if err := os.MkdirAll(blobs, 0o755); err != nil {
		return err
	}
	handler := registry.New(registry.WithBlobHandler(registry.NewDiskBlobHandler(blobs)))
	if address == privateRegistry {
		handler = requireLogin(handler)
	}
	server := &http.Server{Addr: address, Handler: handler, ReadHeaderTimeout: time.Minute}
	// The handler reads one upload at a time. With HTTP/2, the waiting uploads would fill the connection's window,
	// and block the upload that it reads.
	server.Protocols = new(http.Protocols)
	server.Protocols.SetHTTP1(true)
	return server.ListenAndServeTLS(c.path("pki", "api.crt"), c.path("pki", "api.key"))
}

// requireLogin refuses a request without the registry's user and password.
func requireLogin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if user != registryUser || password != registryPassword {
			w.Header().Set("WWW-Authenticate", `Basic realm="registry"`)
			http.Error(w, "authentication required", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}
