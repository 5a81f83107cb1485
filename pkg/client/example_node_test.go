package client_test

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/conclave-dev/conclave/pkg/client"
)

// nodeProgram builds the examples' node, and returns its path. With go run, each example would load all of the
// node's packages again, which takes longer than the example.
var nodeProgram = sync.OnceValue(func() string {
	const program = "../../bin/test/solonode"
	exitOnError(os.MkdirAll(filepath.Dir(program), 0o755))
	// Another test run may be using the program, so replace it atomically. Building into a hard link of the old
	// program lets go build skip the work if the program is up to date.
	staged := fmt.Sprint(program, ".", os.Getpid())
	_ = os.Link(program, staged) // The first build has nothing to link.
	defer func() { _ = os.Remove(staged) }()
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", staged, "../../test/harness/solonode/serve")
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // A run with the race detector sets it, which rebuilds the node.
	build.Stderr = os.Stderr
	exitOnError(build.Run())
	exitOnError(os.Rename(staged, program))
	return program
})

// connected starts an empty node for an example, and returns a client of it.
//
// The node runs as another program. If a test here imported the node, go mod tidy would download the node's
// dependencies for every user of this package.
func connected() (store *client.Client, stop func()) {
	node := exec.Command(nodeProgram())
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
