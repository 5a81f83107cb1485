package sizing

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

var units = map[string]int64{"": 1, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30}

// Parse reads a whole number of bytes, with an optional unit in any letter case: B, KiB, MiB or
// GiB, or Ki, Mi or Gi as Kubernetes writes them.
func Parse(text string) (int64, error) {
	text = strings.TrimSuffix(strings.ToLower(strings.TrimSpace(text)), "b")
	digits := strings.TrimRight(text, "kmgi")
	unit, known := units[text[len(digits):]]
	n, err := strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
	if err != nil || !known || n < 0 || n > math.MaxInt64/unit {
		return 0, errors.New("not a size")
	}
	return n * unit, nil
}
