package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// apply stands for your own code. To reject the document, return an error before you change anything.
func apply(document []byte) error {
	var config struct {
		PoolSize int `json:"pool-size"`
	}
	if err := json.Unmarshal(document, &config); err != nil {
		return err
	}
	if config.PoolSize < 1 {
		return errors.New("pool-size must be a positive integer")
	}
	fmt.Println("pool size is", config.PoolSize)
	return nil
}

// follow applies each change until ctx ends. The client sets timeouts, backs off, rereads the token
// and the CA, and reports that the reader leaves.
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

	options := client.FollowOptions{
		RenderOptions: client.RenderOptions{Prefix: "app/", Channel: "live", Reader: os.Getenv("POD_NAME")},
		Logger:        slog.Default(),
	}
	// Without a quorum, start from values that are up to a day old.
	options.StaleIfError = 24 * time.Hour
	return store.Follow(ctx, "pay", options, func(_ context.Context, document *client.Document) error {
		return apply(document.Bytes)
	})
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := follow(ctx); !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}
