package layered

import (
	"slices"
	"testing"
)

func TestBaseNames(t *testing.T) {
	for _, c := range []struct{ layer, name, want string }{
		{"production/", "appsettings.Production.json", "appsettings.json"},
		{"app/qa/", "settings/qa.yml", "settings.yaml"},
		{"prod", ".env.prod", ".env"},
		{"Prod/", "application-prod.yaml", "application.yaml"},
		{"prod/", "prod_values.yaml", "values.yaml"},
		{"prod/", "packages/prod/cache.yaml", "packages/cache.yaml"},
		{"prod-eu/", "values-prod-eu.yaml", "values.yaml"},
		{"prod/", "products.prod.json", "products.json"},
		{"prod/", "app.example.json", ""},
		{"prod/", "app.production.json", ""},
		{"prod/", "app.preprod.json", ""},
		{"prod/", "prod", ""},
	} {
		got := baseNames(c.layer, c.name)
		if (c.want == "" && len(got) > 0) || (c.want != "" && !slices.Contains(got, c.want)) {
			t.Errorf("baseNames(%q, %q) = %q, want %q", c.layer, c.name, got, c.want)
		}
	}
}

func TestIsBare(t *testing.T) {
	for name, want := range map[string]bool{
		"live.json": true, "config/Live.yml": true, "app.live.json": false, "live/app.json": false, "lively.json": false,
	} {
		if got := isBare("app/live/", name); got != want {
			t.Errorf("isBare(app/live/, %q) = %v, want %v", name, got, want)
		}
	}
}
