package remedy

import "testing"

func TestIsTypo(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"prdo", "prod"}: true, {"prd", "prod"}: true, {"Prod", "prod"}: true, {"prod_eu", "prod-eu"}: true,
		{"stagging-eu", "staging-eu"}: true, {"dve", "dev"}: true, {"prid", "prod"}: true, {"prdo-1", "prod-1"}: true,
		{"pros", "prod"}: true,

		{"prod", "prod"}: false, {"prod2", "prod"}: false, {"node-1", "node-2"}: false, {"web10", "web11"}: false,
		{"zone-a", "zone-b"}: false, {"prod-uk", "prod-us"}: false, {"eastus", "westus"}: false, {"sit", "uit"}: false,
		{"prod-eu", "prod"}: false, {"preprod", "prod"}: false, {"", "prod"}: false,
		{"use1", "usw1"}: false, {"aps1", "apse1"}: false, {"nodea", "nodeb"}: false,
	} {
		if got := IsTypo(pair[0], pair[1]); got != want {
			t.Errorf("IsTypo(%q, %q) = %t, want %t", pair[0], pair[1], got, want)
		}
	}
}
