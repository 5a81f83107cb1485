package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/google/go-containerregistry/pkg/name"
)

var errUsage = errors.New(`usage: image save VERSION NAME:TAG FILE FOLDER
       image push [--plain-http] VERSION NAME:TAG FOLDER...
       image check NAME [NAME...]`)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	if len(args) < 2 {
		return errUsage
	}
	command, args := args[0], args[1:]
	var options []name.Option
	if command == "push" && args[0] == "--plain-http" {
		options, args = []name.Option{name.Insecure}, args[1:]
	}
	switch {
	case command == "save" && len(args) == 4:
		return save(args[0], args[1], args[2], args[3])
	case command == "push" && len(args) >= 3:
		digest, err := push(args[0], args[1], args[2:], options...)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(out, digest)
		return err
	case command == "check":
		return checkPush(args)
	}
	return errUsage
}
