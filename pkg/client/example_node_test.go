package client_test

import (
	"fmt"
	"log"
	"os"
	"os/exec"

	"github.com/conclave-dev/conclave/pkg/client"
)

// connected starts an empty node for an example, and returns a client of it.
//
// The node runs as another program. If a test here imported the node, go mod tidy would download the node's
// dependencies for every user of this package.
func connected() (store *client.Client, stop func()) {
	node := exec.Command("go", "run", "../../test/harness/solonode/serve")
	node.Env = append(os.Environ(), "CGO_ENABLED=0") // A run with the race detector sets it, which rebuilds the node.
	node.Stderr = os.Stderr
	input, err := node.StdinPipe()
	exitOnError(err)
	output, err := node.StdoutPipe()
	exitOnError(err)
	exitOnError(node.Start())
	var url string
	_, err = fmt.Fscanln(output, &url)
	exitOnError(err)
	store, err = client.New(client.Options{Endpoints: []string{url}})
	exitOnError(err)
	return store, func() {
		store.Close()
		exitOnError(input.Close())
		exitOnError(node.Wait())
	}
}

func exitOnError(err error) {
	if err != nil {
		log.Fatal("the example's node: ", err)
	}
}
