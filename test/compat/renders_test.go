package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// Members of two versions answer in turn during an upgrade. If their bytes or
// ETags differed, agents would restart their programs in a loop.
func TestReleasedRendersKeepTheirBytesAndETags(t *testing.T) {
	fill := func(n *node, dir string) *node {
		var writes []request
		check(n.t, json.Unmarshal([]byte(readFile(n.t, dir, "writes.json")), &writes))
		for _, w := range writes {
			w.Body = strings.ReplaceAll(w.Body, binaryMark, "\x00\xff\xfe")
			if w.Header != nil {
				w.Header["Conclave-Force"] = "true" // Some values are broken on purpose.
			}
			n.expect(201, w)
		}
		return n
	}
	eachFixture(t, "renders", tier.CI, func(t *testing.T, dir string) {
		writes, reads := renderScenario()
		writeFile(t, filepath.Join(dir, "writes.json"), compact(writes))
		fill(startNode(t, t.TempDir()), dir).recordReads(dir, reads)
	}, func(t *testing.T, dir string) {
		fill(startNode(t, t.TempDir()), dir).expectRecordedReads(dir, 300)
	})
}

// The wrong results in recorded renders, which the changelog lists: a null key as the word null in variables and
// properties, and the YAML scalar 0755 as a decimal number in JSON and TOML.
var (
	nullAsWord     = regexp.MustCompile(`(?m)^(NULL|null|GONE|gone)=('?)null'?$`)
	octalAsDecimal = regexp.MustCompile(`("z":|"mode": |mode = )493\b`)
)

// correctRender replaces the wrong results in a recorded render. All its other bytes must stay.
func correctRender(e *exchange) {
	if !strings.HasPrefix(e.Request.Path, "/v1/render/") {
		return
	}
	corrected := nullAsWord.ReplaceAll(e.Answer.Bytes, []byte("$1=$2$2"))
	corrected = octalAsDecimal.ReplaceAll(corrected, []byte(`$1"0755"`))
	if !bytes.Equal(corrected, e.Answer.Bytes) {
		e.Answer.Bytes, e.oldETag = corrected, e.Answer.Header["ETag"]
		delete(e.Answer.Header, "ETag")
	}
}

// markOptional takes the changelog's upgrade step for a recorded render of the empty layer none/.
func markOptional(r *request) {
	if strings.HasPrefix(r.Path, "/v1/render/") && strings.Contains(r.Path, "=none/") {
		marked := headers{"Conclave-Optional": "none/"}
		maps.Copy(marked, r.Header)
		r.Header = marked
	}
}

// The recorded stores have access rules, so their settings need the admin.
var asAdmin = headers{"Authorization": "Bearer " + adminToken}

// Below level 6, a name without a value deleted its section.
func TestRaisedStoreGetsCorrectedMerges(t *testing.T) {
	dir, _ := unpack(t, filepath.Join(storesDir, "level5-log.zip"))
	n := openStore(t, dir)
	n.expect(201, request{"PUT", "/v1/kv/renders/a.yaml", headers{"Content-Type": yamlType}, "db: {host: a}\n"})
	n.expect(201, request{"PUT", "/v1/kv/renders/b.yaml", headers{"Content-Type": yamlType}, "db:\n"})
	read := request{"GET", "/v1/render/renders?key=a.yaml&key=b.yaml&profile=prod&format=properties", nil, ""}
	if got, want := string(n.expect(200, read).Bytes), "db.host=a\n"; got != want {
		t.Errorf("GET %s = %q, want %q", read.Path, got, want)
	}
}

// binaryMark stands for bytes that JSON can't hold.
const binaryMark = "<binary>"

const (
	jsonType = "application/json"
	yamlType = "application/yaml"
	textType = "text/plain"
)

// renderedValues are key, media type and value. Each first segment is rendered by
// itself, so a value that one format refuses doesn't hide the others.
var renderedValues = [][3]string{
	{"text/url", textType, "postgres://db?a=1&b=<2>"}, {"text/empty", textType, ""}, {"text/yes", textType, "yes"},
	{"text/octal", textType, "0755"}, {"text/db/pool-size", textType, "8"}, {"text/grüße", textType, "你好 \U0001F600"},
	{"ascii/url", textType, "postgres://db"}, {"ascii/Mixed.Case", textType, " padded "},
	{"ascii/a/b/c", textType, "x=y:z#!"},
	{"quotes/single", textType, "it's"}, {"quotes/double", textType, `say "hi"`},
	{"quotes/shell", textType, "$HOME `id` \\n ${A:b}"},
	{"lines/lf", textType, "one\ntwo\n"}, {"crlf/a", textType, "one\r\ntwo\r\n"}, {"bom/a", textType, "\ufeffx"},
	{"latin1/a", textType + "; charset=iso-8859-1", "plain"}, {"binary/store.p12", "application/octet-stream", binaryMark},
	{"json/app.json", jsonType, `{"z":1,"a":{"y":[1,{"k":null}],"b":{}},"t":true,"s":"\u2028"}`},
	{"numbers/big", jsonType, "12345678901234567890123"}, {"numbers/float", jsonType, "1.50e+3"},
	{"numbers/null", jsonType, "null"},
	{"yaml/app.yaml", yamlType, "# note\nz: 0755\nbase: &b {on: yes, t: 2001-01-01}\nuse:\n  <<: *b\n  80: http\nlist: [b, a]\ntext: |\n  x\n  y\n"},
	{"documents/app.yaml", yamlType, "a: 1\n---\na: 2\n"}, {"comments/app.json", jsonType, "{\"a\": 1} // note"},
	{"files/app.properties", textType, "a.b=1\n"}, {"files/app.toml", textType, "a = 1\n"},
	{"files/.env", textType, "A=1\n"},
	{"names/hosts[0]", textType, "a"}, {"names/1st", textType, "b"}, {"names/with space", textType, "c"},
	{"loader/GLIBC_TUNABLES", textType, "a"}, {"loader/GCONV_PATH", textType, "b"},
	{"base/db", jsonType, `{"host":"dev","pool":8,"hosts":["a","b"],"old":1}`}, {"base/log/level", textType, "debug"},
	{"base/app.yaml", yamlType, "routes: {z: 1, a: 2}\nkeep: 1\n"}, {"base/gone", textType, "x"},
	{"prod/db", jsonType, `{"pool":32,"hosts":["c"],"old":null}`}, {"prod/log/level", textType, "warn"},
	{"prod/app.yaml", yamlType, "routes: {m: 3}\n"}, {"prod/gone", jsonType, "null"},
	{"eu/db", textType, "text replaces an object"}, {"eu/app.yaml", yamlType, "a: 1\n---\nb: 2\n"},
}

// renderScenario returns writes, and reads of them in every format.
func renderScenario() (writes, reads []request) {
	put := func(key, mediaType, value string) {
		writes = append(writes,
			request{"PUT", "/v1/kv/pay/" + (&url.URL{Path: key}).EscapedPath(), headers{"Content-Type": mediaType}, value})
	}
	scopes := []string{"prefix=large/", "prefix=none/", "prefix=base/&release=v1", "prefix=base/&overlay=prod/",
		"prefix=base/&overlay=prod/&overlay=eu/", "prefix=base/&overlay=none/", "prefix=ascii", ""}
	previous := ""
	for _, v := range renderedValues {
		put(v[0], v[1], v[2])
		if folder, _, _ := strings.Cut(v[0], "/"); folder != previous {
			scopes, previous = append(scopes, "prefix="+folder+"/"), folder
		}
	}
	for i := range 40 { // enough to be compressed
		put(fmt.Sprintf("large/k%d", i), textType, strings.Repeat("v", 200))
	}
	writes = append(writes, request{"PUT", "/v1/releases/pay/v1", nil, `{}`})
	for _, scope := range scopes {
		for _, format := range []string{
			"json", "yaml", "properties", "env", "dotenv", "env-file", "env&names=keep",
			"dotenv&names=keep", "env-file&names=keep",
		} {
			path := "/v1/render/pay?format=" + format + strings.TrimSuffix("&"+scope, "&")
			// Without the header, Go's client asks for gzip and decompresses the reply.
			reads = append(reads, request{"GET", path, headers{"Accept-Encoding": "identity"}, ""},
				request{"GET", path, nil, ""})
		}
	}
	for _, file := range renderedFiles {
		put(file[0], textType, file[1])
	}
	for _, scope := range fileScopes {
		for _, format := range []string{"", "&format=json", "&format=yaml", "&format=toml",
			"&format=properties", "&format=env", "&format=dotenv",
			"&format=env-file&names=keep&separator=__", "&format=tree"} {
			reads = append(reads, request{"GET", "/v1/render/pay?" + scope + format, headers{"Accept-Encoding": "identity"}, ""})
		}
	}
	return writes, reads
}

// renderedFiles are the keys and values of the renders with key, which 0.3.0 added.
var renderedFiles = [][2]string{
	{"one/app.yaml", "# note\ndb: &db {host: dev, max-idle: 2, mode: 0755}\ncopy: *db\nhosts: [a, b]\nold: 1\nflag: true\n"},
	{"two/app.yaml", "db:\n  host: prod # why\nhosts: [c]\nold: null\n"},
	{"one/app.json", "{\"Db\": {\"Host\": \"dev\", \"Pool\": 8}, \"Hosts\": [\"a\"]} // note"},
	{"two/app.json", `{"Db": {"Pool": 32}, "New": {}}`},
	{"one/app.toml", "title = 'x'\n[db]\nhost = 'dev'\nsince = 2001-01-01\n"}, {"two/app.toml", "db.host = 'prod'\n"},
	{"one/app.properties", "db.host=dev\nhosts[0]=a\nname=gr\\u00fc\n"},
	{"two/app.properties", "db.host : prod\r\ndb.pool 32\r\n"},
	{"one/.env", "DB_HOST=dev\nexport NAME='a b'\n"}, {"two/.env", "DB_HOST=\"prod\"\nFLAG=false\n"},
	{"one/spring.yaml", "db: {pool: 8}\n---\nspring.config.activate.on-profile: prod & !eu\ndb: {pool: 32}\n"},
	{"one/spring.properties", "pool=8\n#---\nspring.config.activate.on-profile=prod\npool=32\n"},
	{"one/nginx.conf", "listen 80;\n"}, {"two/nginx.conf", "listen 443;\n"},
}

var fileScopes = []string{
	"prefix=one/&key=app.yaml", "prefix=one/&key=app.json", "prefix=one/&key=app.toml",
	"prefix=one/&key=app.properties", "prefix=one/&key=.env",
	"prefix=one/&overlay=two/&key=app.yaml", "prefix=one/&overlay=two/&key=app.json",
	"prefix=one/&overlay=two/&key=app.toml",
	"prefix=one/&overlay=two/&key=app.properties", "prefix=one/&overlay=two/&key=.env",
	"prefix=one/&overlay=two/&key=nginx.conf",
	"prefix=one/&overlay=two/&key=app.yaml&key=app.properties", "prefix=one/&overlay=two/&key=app.yaml&key=.env",
	"prefix=one/&key=spring.yaml&profile=prod", "prefix=one/&key=spring.yaml&profile=prod,eu",
	"prefix=one/&key=spring.properties&profile=prod",
	"prefix=one/&overlay=two/",
}
