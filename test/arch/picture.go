package arch

import "slices"

// A picture draws folders in rows, from the top. A folder imports only itself and the folders of lower rows.
type picture [][]string

// modulePicture is the picture in docs/ARCHITECTURE.md.
var modulePicture = picture{
	{"cmd", "internal/crdschema"},
	{"internal/node", "internal/controller", "internal/cli"},
	{"internal/agent", "internal/backup", "internal/exchange"},
	{"pkg"},
	{"internal/document", "internal/trust"},
	{"internal/contract"},
	{"internal/system", "api"},
}

// nodePicture orders the folders inside the node.
var nodePicture = picture{
	{"internal/node/ops"},
	{"internal/node/serving"},
	{"internal/node/member", "internal/node/rollout", "internal/node/console"},
	{"internal/node/problem"},
}

// documentPicture orders the layers inside internal/document.
var documentPicture = picture{
	{"internal/document/internal/revert", "internal/document/internal/summary"},
	{"internal/document/internal/threeway"},
	{"internal/document/internal/tree"},
	{"internal/document/internal/plain"},
	{"internal/document/internal/docmodel"},
}

const onlyDownwards = "a folder imports only the folders that test/arch/picture.go draws below it"

// rules returns one rule for each folder. It allows the standard library and the folders below, and bans the rest of
// the picture.
func (p picture) rules() Rules {
	rules := Rules{}
	for i, row := range p {
		below := subtrees(slices.Concat(p[i+1:]...))
		for _, folder := range row {
			notBelow := slices.DeleteFunc(slices.Concat(p[:i+1]...), func(other string) bool { return other == folder })
			rule := Rule{May: slices.Concat([]string{"std", "./" + folder + "/..."}, below)}
			if len(notBelow) > 0 {
				rule.Never = []Ban{{subtrees(notBelow), onlyDownwards}}
			}
			rules[folder+"/..."] = rule
		}
	}
	return rules
}

// subtrees returns the import patterns for all packages in some folders.
func subtrees(folders []string) (patterns []string) {
	for _, folder := range folders {
		patterns = append(patterns, "./"+folder+"/...")
	}
	return patterns
}
