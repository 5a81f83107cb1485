package gate

import (
	"os"
	"strings"
	"testing"
	"testing/iotest"
)

func TestSlowUploadNamesItsRemedy(t *testing.T) {
	for _, length := range []int64{10, -1} {
		_, err := readFullBody(iotest.ErrReader(os.ErrDeadlineExceeded), length, 100)
		if err == nil || !strings.Contains(err.Error(), "use a faster link") {
			t.Errorf("length %d: got %v", length, err)
		}
	}
}
