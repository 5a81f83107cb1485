package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/member/memory"
)

// minMemoryLimit catches a limit whose unit was forgotten.
const minMemoryLimit = 64 << 20

// memoryLimit returns the limit that --memory-limit selects, or 0 for no limit.
func memoryLimit(flag string) (int64, error) {
	text := strings.TrimSpace(flag)
	switch text {
	case "":
		return memory.CgroupLimit(os.DirFS("/")), nil
	case "off":
		return 0, nil
	}
	limit, err := sizing.Parse(text)
	if err != nil {
		return 0, fmt.Errorf(`memory-limit: %q is not a size; use a whole number with MiB or GiB, such as 512MiB, or "off"`, flag)
	}
	if limit < minMemoryLimit {
		return 0, fmt.Errorf(`memory-limit: %q is below the minimum of 64MiB; use a size such as 512MiB, or "off"`, flag)
	}
	return limit, nil
}
