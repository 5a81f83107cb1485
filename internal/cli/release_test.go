package cli

import (
	"testing"
)

func TestReleasesFromMakeToDelete(t *testing.T) {
	g := newAPIFixture(t)
	for _, step := range []struct {
		line   string
		status int
		says   string
	}{
		{"put pay app/url --value old", 0, "2"},
		{"put pay app/url --value new", 0, ""},
		{"put pay other --value kept", 0, ""},
		{"release make pay V1 --prefix app/ --revision 2", 0, ""},
		{"release make pay v2", 0, ""},
		{"release make pay v2", exitChanged, "choose another name"},
		{"release make pay v3 --prefix typo/", exitNotFound, "needs at least one"},
		{"release list pay -o json", 0, `{"name":"V1","prefix":"app/","revision":2,"createRevision":5,`},
		{"release list pay", 0, "app/"},
		{"get pay app/url --release V1", 0, "old"},
		{"get pay app/url --release=", 2, "expected the name"},
		{"get pay other --release V1", 1, "outside release V1"},
		{"diff pay --from-release V1 --to-release v2", 0, "- old\n+ new"},
		{"rollback pay --to-release V1", 0, "- new\n+ old"},
		{"rollback pay --to-release V1", 0, "nothing differs from release V1"},
		{"get pay other", 0, "kept"},
		{"release delete pay v2 --prefix app/", exitNotFound, "no such release"},
		{"release delete pay V1", 0, ""},
		{"get pay app/url --release V1", exitNotFound, "release list"},
	} {
		g.want(step.line, "y\n", step.status, step.says)
	}
}
