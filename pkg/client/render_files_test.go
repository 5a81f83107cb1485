package client_test

import (
	"archive/tar"
	"bytes"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestDecodeTreeRefusesUnsafePaths(t *testing.T) {
	for _, names := range []string{"../a", "/a", "a/..data", "a a", "b a", "a a.b a/b", "link"} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		for name := range strings.FieldsSeq(names) {
			header := &tar.Header{Name: name}
			if name == "link" {
				header.Typeflag = tar.TypeSymlink
			}
			if err := w.WriteHeader(header); err != nil {
				t.Fatal(err)
			}
		}
		if files, err := client.DecodeTree(archive.Bytes()); err == nil {
			t.Errorf("%s: got %q", names, files)
		}
	}
}
