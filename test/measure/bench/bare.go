package main

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"os"

	"github.com/spf13/cobra"
)

// bareCommand returns the subcommand that is the baseline of benchmark F5 (CPU for a 304): a net/http server
// that responds to every request with 304 and fixed headers.
func bareCommand() *cobra.Command {
	return &cobra.Command{
		Use: "bare ADDRESS HEADERS", Hidden: true, Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			var header http.Header
			if err := json.Unmarshal([]byte(args[1]), &header); err != nil {
				return err
			}
			notModified := func(w http.ResponseWriter, _ *http.Request) {
				maps.Copy(w.Header(), header)
				w.WriteHeader(http.StatusNotModified)
			}
			// Timeouts would add to the baseline's cost.
			server := &http.Server{Addr: args[0], Handler: http.HandlerFunc(notModified)}
			context.AfterFunc(c.Context(), func() { _ = server.Close() })
			return server.ListenAndServe()
		},
	}
}

// replaceWithBare kills the members, and starts the server of bareCommand at each one's address. That server
// repeats the headers of a member's 304 for the document.
func (d *conclaveCluster) replaceWithBare(ctx context.Context, c *httpClient, doc document) error {
	read := documentLoad{conditional: true}.read(doc)
	expect304 := func(ctx context.Context) error { return read(ctx, c, nil) }
	// This request leaves the member's headers in c.header.
	if err := expect304(ctx); err != nil {
		return err
	}
	c.header.Del("Date") // net/http adds it
	header, err := json.Marshal(c.header)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	d.kill()
	for i, s := range d.servers {
		s.path = program
		s.args = []string{"bare", d.http[i], string(header)}
	}
	if err := d.start(); err != nil {
		return err
	}
	return await(ctx, opTimeout, "the bare server", expect304)
}
