package cli

import (
	"fmt"
	"strings"
	"testing"
)

func setWithSchemas(data, schemas string) string {
	return fmt.Sprintf("{apiVersion: conclave.dev/v1, kind: ConfigSet, metadata: {name: app}, spec: {prefix: app/, data: {%s}, schemas: {%s}}}",
		data, schemas)
}

func TestCheckAppliesDeclaredSchemasWithoutAStore(t *testing.T) {
	g := newAPIFixture(t)
	g.server.Close()
	var tooMany string
	for i := range 33 {
		tooMany += fmt.Sprintf("k%d: '{}', ", i)
	}
	for _, c := range []struct {
		schemas string
		status  int
		says    string
	}{
		{`db.yaml: '{"required": ["pool"]}'`, exitOK, "valid; keys: 2, spec.schemas checked"},
		{`db.yaml: 'properties: {pool: {minimum: 1}}'`, exitUsage,
			`key "app/db.yaml", line 1: fails the schema of prefix "app/db.yaml": /pool is less than 1`},
		{`"": '{}'`, exitUsage, `key "app/greeting"`},
		{`app/db.yaml: '{}'`, exitOK, `none starts with "app/app/db.yaml"`},
		{`db.yaml: 'type: objet'`, exitUsage, `spec.schemas["db.yaml"]: `},
		{`db.yaml: '{"type": '`, exitUsage, `spec.schemas["db.yaml"]`},
		{`db.yaml: ''`, exitUsage, "is empty"},
		{`db.yaml: {type: object}`, exitUsage, "must be text"},
		{`../other/: '{}'`, exitUsage, `spec.schemas["../other/"]`},
		{tooMany, exitUsage, "the limit is 32"},
	} {
		g.want("check shop - --syntax-only", setWithSchemas(`db.yaml: 'pool: 0', greeting: hi`, c.schemas), c.status, c.says)
	}
	for key, status := range map[string]int{"password": exitUsage, "login.json": exitOK} {
		manifest := strings.Replace(setWithSchemas(key+": {name: db, key: k}", `"": '{}'`), " data:", " secretData:", 1)
		g.want("check shop - --syntax-only", manifest, status, "spec.schemas")
	}
	manyFields := "big.json: '[" + strings.Repeat("{},", 190_000) + "{}]'"
	g.want("check shop - --syntax-only", setWithSchemas(manyFields, `"": '{}'`), exitUsage, "too many fields")
}

func TestCheckReplacesStoredSchemasWithDeclaredOnes(t *testing.T) {
	for _, sensitive := range []string{"secrets/", "app/base/"} {
		g := newGate(t)
		g.grantApp(`{"who": ["token:app"], "may": ["read"], "keys": ["app/"]}`, sensitive)
		g.want("schema set shop '' -", `{"properties": {"wide": {"minimum": 1}}}`, 0, "")
		g.want("schema set shop app/base/ -", gateSchema, 0, "")
		g.want("schema set shop app/base/app.yaml -", `{"properties": {"narrow": {"minimum": 1}}}`, 0, "")
		for _, c := range []struct {
			base, prod string
			status     int
			says       string
		}{
			{"db: {size: 1}", "db: {size: 2}", exitOK, "valid; keys: 3, 3 with a schema"},
			{"db: {pool: 1}", "db: {size: 2}", exitUsage, `fails the schema of prefix "app/base/"`},
			{"db: {size: 1}", "db: {size: 0}", exitUsage, "after the merge: /db/size is less than 1"},
			{"db: {size: 1}, wide: 0", "db: {size: 2}", exitUsage, "/wide is less than 1"},
			{"db: {size: 1}, narrow: 0", "db: {size: 2}", exitUsage, "/narrow is less than 1"},
		} {
			manifest := setWithSchemas(
				fmt.Sprintf("base/app.yaml: '{%s}', prod/app.yaml: '%s', staging/app.yaml: 'a: 1'", c.base, c.prod),
				"base/: 'properties: {db: {required: [size], properties: {size: {minimum: 1}}}}'")
			g.want("check shop -", manifest, c.status, c.says)
			g.want("check shop -"+asAppUser, manifest, c.status, c.says)
		}
	}
}
