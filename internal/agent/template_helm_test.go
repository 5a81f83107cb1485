package agent

import (
	"fmt"
	"strings"
	"testing"

	sprig "github.com/go-task/slim-sprig/v3"
)

func TestHelmFunctions(t *testing.T) {
	const document = `{"name":" My-App ","port":8080,"text":"42","rate":2.50,"none":null,"db":{"z":1,"a":2},"hosts":["b","a"],"json":"{\"n\":12345678901234567890}","secret":"hunter2"}`
	for source, want := range map[string]string{
		`{{.name | trim | upper | replace "-" "_"}}`:                           "MY_APP",
		`{{add (int .text) .port}} {{int .rate}} {{gt (float64 .rate) 2.4}}`:   "8122 2 true",
		`{{hasKey .db "a"}} {{hasKey .db "b"}} {{has . "db" "a"}}`:             "true false true",
		`{{(fromJson .json).n}} {{toString .rate}} {{squote .port}}`:           "12345678901234567890 2.50 '8080'",
		`{{keys .db | join ","}} {{sortAlpha .hosts | join ","}}`:              "a,z a,b",
		`{{regexSplit "-" "a-b" -1 | join ","}} {{range until 2}}{{.}}{{end}}`: "a,b 01",
		`{{coalesce .none .rate}} {{first list}} {{dig "db" "x" "no" .}}`:      "2.50  no",
		`{{dict "a" (list 1 .none) | toJson}} {{repeat .db.a "ab"}}`:           `{"a":[1,null]} abab`,
		`{{has "a" .hosts}} {{has "c" .hosts}} {{list 8080 | has .port}}`:      "true false true",
		`{{coalesce .gone .db.x "a"}} {{empty .gone}} {{.gone | empty}}`:       "a true true",
		`{{int .secret}}`:          "error: the value is not a number",
		`{{fromJson .secret}}`:     "error: not valid JSON",
		`{{toString .db}}`:         "error: is an object",
		`{{until 2}}`:              "error: is a list",
		`{{hasKey .secret "a"}}`:   "error: can't use its arguments",
		`{{div 1 0}}`:              "error: can't use its arguments",
		`{{repeat 99999999 "ab"}}`: "error: exceeds the limit",
		`{{until 99999999}}`:       "error: exceeds the limit",
		`{{fail "set db/url"}}`:    "error: set db/url",
		`{{now}}`:                  "error: not defined",
		`{{env "HOME"}}`:           "error: not defined",
		`{{randInt 1 9}}`:          "error: not defined",
	} {
		var got []byte
		parsed, _, err := parseTemplate("t", []byte(source))
		if err == nil {
			got, err = executeTemplate(&templateFile{parsed: parsed}, []byte(document))
		}
		reason, fails := strings.CutPrefix(want, "error: ")
		if message := fmt.Sprint(err); (fails && !strings.Contains(message, reason)) ||
			(!fails && string(got) != want) || strings.Contains(message, "hunter2") {
			t.Errorf("%s: got %q, %v; want %s", source, got, err, want)
		}
	}
	for name := range strings.FieldsSeq(helmValueFunctions + " " + helmNumberFunctions + " " + helmTextFunctions) {
		if sprig.TxtFuncMap()[name] == nil || functions[name] != nil {
			t.Errorf("%s is missing in the library, or replaces a released function", name)
		}
	}
}
