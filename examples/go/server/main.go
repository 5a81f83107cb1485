package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

type config struct {
	PoolSize int `json:"pool-size"`
}

// current is nil until apply has succeeded once.
var current atomic.Pointer[config]

// apply checks everything first, and then switches to the new values in one step.
func apply(document []byte) error {
	var next config
	if err := json.Unmarshal(document, &next); err != nil {
		return err
	}
	if next.PoolSize < 1 {
		return errors.New("pool-size must be a positive integer")
	}
	current.Store(&next)
	fmt.Println("pool size is", next.PoolSize)
	return nil
}

// tryApply turns a panic into a rejection, so that a bad value doesn't end the server.
func tryApply(_ context.Context, document *client.Document) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return apply(document.Bytes)
}

// follow applies each change until ctx ends, and then reports that the reader leaves.
func follow(ctx context.Context) error {
	store, err := client.New(client.Options{
		Endpoints: []string{os.Getenv("CONCLAVE_ENDPOINT")},
		TokenFile: os.Getenv("CONCLAVE_CLIENT_TOKEN_FILE"),
		TLS:       client.TLSFiles{CA: os.Getenv("CONCLAVE_CA")},
		Attempts:  3, // Follow continues after them. With fewer than the default, it logs an outage sooner.
	})
	if err != nil {
		return err
	}
	defer store.Close()

	render := client.RenderOptions{
		Channel: "live",
		Keys:    client.Keys("app.yaml"),
		Format:  client.FormatJSON,
		Reader:  os.Getenv("POD_NAME"),
	}
	// Without a quorum, start from values that are up to a day old.
	render.StaleIfError = 24 * time.Hour
	return store.Follow(ctx, "pay", client.FollowOptions{RenderOptions: render, Logger: slog.Default()}, tryApply)
}

func serve(w http.ResponseWriter, r *http.Request) {
	values := current.Load()
	switch {
	case values == nil:
		http.Error(w, "no configuration yet", http.StatusServiceUnavailable)
	case r.URL.Path == "/readyz":
		fmt.Fprintln(w, "ok")
	default:
		fmt.Fprintln(w, "pool size is", values.PoolSize)
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	server := &http.Server{
		Addr:              net.JoinHostPort(os.Getenv("HOST"), cmp.Or(os.Getenv("PORT"), "8080")),
		Handler:           http.HandlerFunc(serve),
		ReadHeaderTimeout: 10 * time.Second,
	}
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	if err := follow(ctx); !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
	drain, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := server.Shutdown(drain); err != nil {
		log.Fatal(err)
	}
}
