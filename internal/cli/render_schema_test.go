package cli

import "testing"

func TestRenderChecksAChannelAgainstASchema(t *testing.T) {
	g := newServing(t)
	g.want("put pay app/v --value newer", "", 0, "")
	g.save("good.json", `{"properties":{"v":{"const":"good"}}}`)
	g.save("newer.json", `{"properties":{"v":{"const":"newer"}}}`)
	const render = "render pay --prefix app/ --channel live --schema "
	g.want(render+"good.json --format env", "", 0, "V='good'")
	g.want(render+"good.json --explain", "", 0, "app/v")
	g.want(render+"newer.json", "", 1, "doesn't satisfy newer.json")
}
