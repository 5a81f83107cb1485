package layered

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestCoverageWarningsAdviseAddingTheBase(t *testing.T) {
	const addBase, checkSpelling = "add the file that it overrides", "check its spelling and the namespace"
	for name, test := range map[string]struct {
		// prod/ has the last of the files.
		files  []string
		counts []int
		want   string
	}{
		"only the overlay":     {[]string{"app-prod.yaml"}, []int{0, 1}, addBase},
		"bare name":            {[]string{"prod.yml"}, []int{0, 1}, addBase},
		"misspelled prefix":    {[]string{"app.yaml", "app-prod.yaml"}, []int{0, 1}, checkSpelling},
		"similar name":         {[]string{"app-products.yaml"}, []int{0, 1}, checkSpelling},
		"namesake in the base": {[]string{"app-prod.yaml"}, []int{1, 1}, ""},
		"unknown counts":       {[]string{"app-prod.yaml"}, nil, ""},
	} {
		got := CoverageWarnings(document.Coverage{
			Prefix:   "base",
			Overlays: []string{"prod"},
			Files:    test.files,
			Counts:   test.counts,
			Sources:  []string{"prod/" + test.files[len(test.files)-1]},
		})
		text := strings.Join(got, "\n")
		if !strings.Contains(text, test.want) || (text == "") != (test.want == "") {
			t.Errorf("%s: CoverageWarnings = %q, want %q", name, got, test.want)
		}
	}
}
