package cli

import "testing"

func TestDeniedChannelCommandSuggestsPrefix(t *testing.T) {
	g := newAPIFixture(t)
	g.want("channel set pay live --prefix app/", "", 0, "")
	g.want("access set pay -", `{"mode":"enforced","rules":[{"who":["token:app"],"may":["read","write"],"keys":["app/"]}]}`, 0, "")
	for _, line := range []string{"rollout withdraw pay live", "channel list pay", "readers list pay"} {
		g.want(line+" --client-token-file app", "", 7, "pass it with --prefix")
	}
	g.want("channel list pay --prefix app/ --client-token-file app", "", 0, "live")
	g.want("channel list pay --prefix web/ --client-token-file app", "", 7, "An admin can add a rule")
}
