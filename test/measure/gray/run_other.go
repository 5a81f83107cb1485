//go:build !linux

package main

import (
	"context"
	"errors"
)

func run(context.Context) error {
	return errors.New("the faults need network namespaces; run this on Linux")
}
