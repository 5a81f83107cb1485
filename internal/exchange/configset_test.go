package exchange

import (
	"fmt"
	"strings"
	"testing"
)

func TestConfigSetWriterRejectsInvalidManifest(t *testing.T) {
	for _, c := range []struct {
		prefix     string
		keys, size int
		want       string
	}{
		{"db/", 500, 1, "<nil>"},
		{"db", 1, 1, "ends in /"},
		{"db/", 0, 1, "has no keys"},
		{"db/", 501, 1, "at most 500 keys"},
		{"db/", 1, 1 << 20, "1048576 bytes"},
	} {
		var out strings.Builder
		w, err := NewConfigSetWriter(&out, ConfigSetOptions{Name: "db", Cluster: "cfg", Namespace: "pay", Prefix: c.prefix})
		for i := 0; i < c.keys && err == nil; i++ {
			err = w.Add(Item{Key: fmt.Sprint(i), Value: make([]byte, c.size)})
		}
		if err == nil {
			err = w.Close()
		}
		if !strings.Contains(fmt.Sprint(err), c.want) || (out.Len() > 0) != (err == nil) {
			t.Errorf("%+v: got %v and %d bytes", c, err, out.Len())
		}
	}
}
