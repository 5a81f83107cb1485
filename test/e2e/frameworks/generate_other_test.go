package frameworks

import (
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
)

var dotnetSettings = []setting{
	{"Logging LogLevel Default", []string{`"Information"`, `"Warning"`}},
	{"Logging LogLevel Microsoft.AspNetCore", []string{`"Warning"`, `"Debug"`}},
	{"ConnectionStrings Main", []string{`"Server=dev;Database=shop"`, `"Server=prod\\sql;Password=a'b"`}},
	{"AllowedHosts", []string{`"*"`, `"example.com"`, `""`}},
	{"Db Pool", []string{"8", "32", "1.50"}},
	{"Db Retry Enabled", []string{"true", "false"}},
	{"Cors Origins", []string{"[a b c]", "[x]", "[p q]", "[]"}},
	{"Serilog WriteTo", []string{"[Name=Console Name=File,Path=log]", "[Name=Seq]", "[Name=Console,Theme=dark]"}},
	{"Mail From", []string{`"Grüße"`, `"shop"`, "null"}},
	{"Mail Port", []string{"25", "587"}},
}

func (d generator) json(entries []entry, indent string) string {
	var members []string
	groups(entries, func(name, value string, below []entry) {
		if list, isList := items(value); below != nil {
			value = d.json(below, indent+"  ")
		} else if isList {
			for i, item := range list {
				if list[i] = `"` + strings.NewReplacer("=", `": "`, ",", `", "`).Replace(item) + `"`; strings.Contains(item, "=") {
					list[i] = "{" + list[i] + "}"
				}
			}
			value = "[" + strings.Join(list, ", ") + "]"
		}
		members = append(members, fmt.Sprintf("%s%s  %q: %s",
			pick(d, "", "", "", "", indent+"  // why\n"), indent, name, value))
	})
	return "{\n" + strings.Join(members, ",\n") + pick(d, "", "", "", ",") + "\n" + indent + "}"
}

func dotnetSet(d generator) set {
	s := set{
		Sources: []file{
			{"appsettings.json", pick(d, "", "", "\ufeff") + d.windows(d.json(d.entries(dotnetSettings, 4, 9), ""))},
		},
	}
	for _, name := range []string{"appsettings.Production.json", "appsettings.Local.json"}[:pick(d, 1, 1, 2)] {
		entries := d.entries(dotnetSettings, 1, 4)
		for i, e := range entries {
			switch roll := d.IntN(100); {
			case roll < 6:
				level := d.IntN(len(e.path))
				e.path[level] = strings.ToLower(e.path[level][:1]) + e.path[level][1:]
			case roll < 9:
				entries[i].value = pick(d, "null", "{}")
			case roll < 30 && e.path[0] == "Cors":
				entries[i] = entry{pick(d, []string{"Cors", "Origins", "1"}, []string{"Cors:Origins:0"}), `"z"`}
			}
		}
		if d.chance(4) {
			entries = cutSection(entries, pick(d, "null", "{}", `""`))
		}
		s.Sources = append(s.Sources, file{name, d.json(d.dotted(entries, 6, ":"), "")})
	}
	if d.chance(20) {
		s.Separator = "__"
		s.Sources = append(s.Sources,
			file{"prod.env", pick(d, "Db__Pool=9\n", "DB__POOL=9\n", "Cors__Origins__0=e\n", "Cors__Origins__1=e\n",
				"ConnectionStrings__Main=e\n", "Db__Retry__Enabled=False\n", "New__Name=e\n", "Serilog__WriteTo__0__Name=e\n")})
	}
	if d.chance(30) {
		s.Format, s.Separator = document.EnvFile, "__"
	}
	return s
}

var (
	variableNames = []string{
		"DB_HOST", "DB_PORT", "DB_URL", "JAVA_OPTS", "SECRET", "DEBUG", "LOG_DIR", "http_proxy", "HTTP_PROXY", "GREETING",
	}
	plainValues = []string{"localhost", "db.internal", "5432", "true", "", "''",
		`""`, "'two words'", `"two words"`, "x # why", `"x" # why`,
		"https://example.com/a?b=1", "/var/log", "a,b", "Grüße", "dG9rZW4=", `"it's"`,
		`'say "hi"'`, "'#fff'", "'pa$$word'", "\"one\ntwo\""}
	references = []string{
		"pg://${DB_HOST}/shop", `"${DB_HOST}:${DB_PORT}"`, `"${JAVA_OPTS} -Dprod"`, "${LOG_DIR:-/tmp}/app", "$DB_HOST",
	}
	oddValues = []string{"#fff", "a#b", `"a\nb"`, `"C:\temp"`, `C:\\dir`, `a\ b`, `"say \"hi\""`,
		`'a\\b'`, "~/logs", "pa$1word", `"\$HOME"`, "'${DB_HOST}'",
		"$(echo x)", "`echo x`", "a'b'", `{"a":1}`, "two words", " padded", `'it'\''s'`, "“x”", "'one\ntwo'", "x\t"}
)

// dotenvSet writes .env files for a reader. Node.js expands no references, so its files rarely have one.
func dotenvSet(reader string) func(generator) set {
	return func(d generator) set {
		s := set{Format: pick(d, "", "", document.Env)}
		script := reader == "bash" && d.chance(8)
		if script {
			s.Mode = "script" // The shell reads it without set -a.
		}
		for _, name := range []string{".env", ".env.production", ".env.local"}[:pick(d, 2, 2, 3)] {
			text := ""
			for _, i := range d.Perm(len(variableNames))[:2+d.IntN(4)] {
				value, equals, export := pick(d, plainValues...), "=", ""
				if d.chance(3) {
					value = pick(d, oddValues...)
				} else if d.chance(12) && (reader != "node" || d.chance(5)) {
					value = pick(d, references...)
				}
				if script || d.chance(5) {
					export = "export "
				}
				if reader != "bash" && d.chance(5) {
					equals = " = "
				}
				text += pick(d, "", "", "", "", "\n", "# about\n") + export + variableNames[i] + equals + value + "\n"
			}
			if reader != "bash" { // bash would keep the carriage returns.
				text = d.windows(text)
			}
			s.Sources = append(s.Sources, file{name, text})
		}
		return s
	}
}

var helmSettings = []setting{
	{"replicaCount", []string{"1", "3"}},
	{"image repository", []string{"shop", "registry.example/shop"}},
	{"image tag", []string{`""`, "1.10", `"1.10"`, "v2", "0755"}},
	{"ingress enabled", []string{"true", "false", "yes", "off"}},
	{"ingress hosts", []string{"[a b]", "[c]", "[]"}},
	{"ingress annotations kubernetes.io/tls-acme", []string{`"true"`, `"false"`}},
	{"resources limits memory", []string{"128Mi", "1Gi"}},
	{"resources limits cpu", []string{"100m", "0.5", "1e3"}},
	{"env", []string{"[name=A,value=x name=B,value=z]", "[name=C]", "[]"}},
	{"nodeSelector", []string{"{}", "{disk: ssd}", "{zone: a}"}},
	{"tls secretName", []string{"shop-tls", "other", "cert", ""}},
	{"script", []string{"|\necho a\necho b", ">-\none\ntwo"}},
}

func helmSet(d generator) (s set) {
	s.Beside = []file{{"defaults.yaml", d.yaml(d.entries(helmSettings, 9, 12), "")}}
	for i, name := range []string{"values.yaml", "values-prod.yaml", "values-eu.yaml"}[:pick(d, 2, 2, 3)] {
		entries := d.entries(helmSettings, 1, 4)
		if i == 0 {
			entries = d.entries(helmSettings, 7, 12)
		} else if d.chance(15) {
			entries[0].value = pick(d, "null", "null", "~", "")
		} else if d.chance(8) {
			entries = cutSection(entries, pick(d, "null", "null", "{}", "", "false"))
		}
		text := d.yaml(entries, "")
		if d.chance(15) {
			text += fmt.Sprintf("probe: &probe {path: /%d, port: 80}\nready:\n  <<: *probe\n  port: 8%d\n", i, i)
		}
		s.Sources = append(s.Sources, file{name, text})
	}
	return s
}
