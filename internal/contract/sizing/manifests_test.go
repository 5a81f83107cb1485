package sizing

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// Storage such as Ceph gives a volume exactly the requested size, and a node takes no write on a volume that is
// smaller than its reserve.
func TestShippedVolumesHoldAStore(t *testing.T) {
	volumeSize := regexp.MustCompile(`storage:(?:\s|#.*|\{)*size: (\w+)`)
	for _, pattern := range []string{"charts/conclave/templates/tests/*", "config/samples/*.yaml", "docs/*/*.md"} {
		files, _ := filepath.Glob(filepath.Join("..", "..", "..", pattern))
		volumes := 0
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range volumeSize.FindAllSubmatch(text, -1) {
				volumes++
				size, err := Parse(string(match[1]))
				if err != nil {
					t.Fatalf("%s: %v", file, err)
				}
				limits := Limits{VolumeBytes: size}
				err = limits.Check(limits.Fit())
				if err != nil {
					t.Errorf("%s: %v", file, err)
				}
			}
		}
		if volumes == 0 {
			t.Errorf("%s: got no storage size, want at least one", pattern)
		}
	}
}
