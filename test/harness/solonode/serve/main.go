package main

import (
	"fmt"
	"io"
	"log"
	"os"

	"github.com/conclave-dev/conclave/test/harness/solonode"
)

func main() {
	url, stop, err := solonode.Start()
	if err != nil {
		log.Fatal(err)
	}
	defer stop()
	fmt.Println(url)
	_, _ = io.Copy(io.Discard, os.Stdin) // A read error ends the input too.
}
