package command

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
)

// Size is a number of bytes, and the value of a flag.
type Size int64

// units are the suffixes of sizes, the largest first.
var units = []struct {
	name  string
	bytes int64
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

// Set implements pflag.Value.
func (s *Size) Set(text string) error {
	n, err := sizing.Parse(text)
	if err != nil || n < 1 {
		return errors.New("expected a positive whole number of bytes, KiB, MiB or GiB, such as 16MiB")
	}
	*s = Size(n)
	return nil
}

// String formats the size in the largest unit that divides it. A size that the cluster derived from its members'
// limits is rounded up to MiB, and labelled.
func (s Size) String() string {
	if sizing.IsAutoSized(int64(s)) {
		return fmt.Sprintf("%dMiB (fitted)", s>>20+1)
	}
	for _, u := range units {
		if s != 0 && int64(s)%u.bytes == 0 {
			return fmt.Sprintf("%d%s", int64(s)/u.bytes, u.name)
		}
	}
	return strconv.FormatInt(int64(s), 10)
}

// Type implements pflag.Value.
func (s *Size) Type() string { return "SIZE" }
