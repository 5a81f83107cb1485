package main

import (
	"errors"
	"fmt"
	"io"
	"os"
)

var errUsage = errors.New("usage: image save VERSION NAME:TAG FILE FOLDER, or image push VERSION NAME:TAG FOLDER [FOLDER]")

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	if len(args) < 4 {
		return errUsage
	}
	command, version, reference, paths := args[0], args[1], args[2], args[3:]
	switch {
	case command == "save" && len(paths) == 2:
		return save(version, reference, paths[0], paths[1])
	case command == "push":
		digest, err := push(version, reference, paths)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(out, digest)
		return err
	}
	return errUsage
}
