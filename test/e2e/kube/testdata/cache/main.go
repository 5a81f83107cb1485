// Command cache prints the key app/app.json of the namespace in its argument after each change. It exits if
// its client.Cache stops.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/conclave-dev/conclave/pkg/client"
)

func main() {
	store, err := client.New(client.Options{
		Endpoints: []string{os.Getenv("CONCLAVE_ENDPOINT")},
		TokenFile: os.Getenv("CONCLAVE_CLIENT_TOKEN_FILE"),
		TLS:       client.TLSFiles{CA: os.Getenv("CONCLAVE_CA")},
	})
	if err != nil {
		log.Fatal(err)
	}
	cache := store.NewCache(os.Args[1], "app/")
	changed := cache.Changed()
	go func() { log.Fatal(cache.Run(context.Background())) }()
	for {
		<-changed
		changed = cache.Changed()
		entry, found := cache.Get("app/app.json")
		if !found {
			log.Fatal("the key is missing")
		}
		fmt.Println(string(entry.Value))
	}
}
