package frameworks

import (
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
)

var springSettings = []setting{
	{"server port", []string{"8080", "8443", "0", "${PORT:9000}"}},
	{"server servlet context-path", []string{"/", "/shop", "''"}},
	{"spring application name", []string{"shop", "shop-eu"}},
	{"spring datasource url", []string{"jdbc:h2:mem:db", "jdbc:postgresql://${db.host:db}:5432/shop?a=1&b=2"}},
	{"spring datasource password", []string{"dev", "'s3cr#t!'", "", "${DB_PASSWORD}"}},
	{"spring jpa open-in-view", []string{"true", "false"}},
	{"spring jpa properties hibernate.jdbc.batch_size", []string{"25", "50"}},
	{"logging level root", []string{"INFO", "WARN", "DEBUG"}},
	{"logging level com.shop", []string{"INFO", "TRACE"}},
	{"db host", []string{"localhost", "db.prod"}},
	{"db max-pool-size", []string{"5", "50", "1_000"}},
	{"db idle-timeout", []string{"30s", "600000", "PT5M"}},
	{"mail password", []string{"", "x"}},
	{"mail from", []string{"shop@example.com", `"Shop <a@example.com>"`}},
	{"my-app allowed-hosts", []string{"[a b c]", "[x]", "[p q]", "[]"}},
	{"my-app servers", []string{"[host=a,port=1 host=b,port=2]", "[host=c]"}},
	{"my-app sample-rate", []string{"0.5", "1.0", "0.25"}},
	{"my-app greeting", []string{"Hello", "Hello ${spring.application.name:you}"}},
}

var oddSpringSettings = []setting{
	{"odd version", []string{
		"1.10", "0755", "yes", "off", "True", "12:30", "1e3", "0x1F", "0.0001",
		"2026-01-02", "08", "Grüße", "null", "~", "{}", "[a]",
	}},
	{"cors [/api/**] origin", []string{"a", "b"}},
	{"codes 404", []string{"gone", "lost"}},
	{"logging level com.shop.OrderService", []string{"DEBUG", "ERROR"}},
	{"my-app allowed-hosts[0]", []string{"z"}},
}

// springEntries returns the settings of one document. Its author may prefer another spelling.
func (d generator) springEntries(minCount, maxCount int, yaml bool) []entry {
	entries := d.entries(springSettings, minCount, maxCount)
	if odd := d.entries(oddSpringSettings, 1, 1)[0]; d.chance(12) && !slices.ContainsFunc(entries, func(e entry) bool {
		return e.path[1]+"[0]" == odd.path[1]
	}) {
		entries = append(entries, odd)
	}
	spell := pick(d, camelCase, func(s string) string { return strings.ReplaceAll(s, "-", "_") }, camelCase)
	for i := range entries {
		if last := len(entries[i].path) - 1; d.chance(12) {
			entries[i].path[last] = spell(entries[i].path[last])
		}
		if yaml && d.chance(2) {
			entries[i].value = pick(d, "", "", "", "null", "~")
		}
	}
	if yaml && d.chance(7) {
		return cutSection(entries, pick(d, "", "", "", "{}", "null", "false"))
	} else if yaml {
		return d.dotted(entries, 10, ".")
	}
	return entries
}

func (d generator) springFile(name string, first []entry, documents int) file {
	yaml := !strings.HasSuffix(name, ".properties")
	write := func(entries []entry) string {
		if yaml {
			return d.yaml(entries, "")
		}
		return d.properties(entries)
	}
	text := write(append(first, d.springEntries(2, 7, yaml)...))
	if documents > 0 && d.chance(10) { // As in JHipster, a conditional document comes first.
		text = write([]entry{{[]string{"spring.config.activate.on-profile"}, "'!docs'"}, {[]string{"docs"}, "false"}}) +
			map[bool]string{true: "---\n", false: "#---\n"}[yaml] + text
	}
	for range documents {
		separator := "---\n"
		if !yaml && d.chance(75) {
			separator = "#---\n"
		} else if !yaml {
			separator = pick(d, "#--- \n", "#---\t\n", "!---\n", "\n#---\n\n", "# next\n#---\n",
				"#---\n# next\n", "  #---\n", "#----\n", "# ---\n")
		}
		condition := entry{[]string{
			"spring", "config", "activate",
			pick(d, "on-profile", "on-profile", "on-profile", "on-profile", "onProfile", "on_profile"),
		},
			pick(d, "prod", "prod", "dev", "dev", "cloud", "'!prod'", "'prod & eu'",
				"'dev | test'", "dev,prod", "[prod test]", "default")}
		text += separator + write(append([]entry{condition}, d.springEntries(1, 4, yaml)...))
		if !yaml && d.chance(20) {
			text += d.banner()
		}
	}
	if !yaml && d.chance(10) {
		text += d.banner()
	}
	return file{name, d.windows(text)}
}

// banner returns a heading of a properties file that looks like a separator, and a setting below it.
func (d generator) banner() string {
	heading := pick(d, "#---\n# Cache\n#---\n", "\n#---\n# Cache\n#---\n\n", "# Cache\n#---\n",
		"#---\n\n# Cache\n", "!---\n! Cache\n!---\n", "! Cache\n#---\n", " #---\n")
	return heading + "cache.size=" + pick(d, "1", "2", "3", "4") + "\n"
}

func springSet(d generator) set {
	s := set{Profile: pick(d, "prod", "prod", "dev", "prod,eu", "default")}
	extension, profiles := pick(d, ".yml", ".yml", ".properties"), strings.Split(s.Profile, ",")
	var first []entry
	switch roll := d.IntN(100); {
	case roll < 5:
		first, profiles = []entry{{[]string{"spring.profiles.include"}, "cloud"}}, append([]string{"cloud"}, profiles...)
		profiles = slices.DeleteFunc(profiles, func(name string) bool { return name == "default" })
	case roll < 12:
		if first = []entry{{[]string{"spring.profiles.group.prod"}, "[cloud]"}}; profiles[0] == "prod" {
			profiles = slices.Insert(profiles, 1, "cloud")
		}
	case roll < 16:
		first = []entry{{[]string{"spring.config.import"}, "extra.properties"}}
		s.Beside = []file{{"extra.properties", d.properties(d.entries(springSettings, 4, 8))}}
	case roll < 40: // The file names the profiles of a program that starts without any.
		own := pick(d, "dev", "dev", "prod", "prod,eu")
		first = []entry{{[]string{"spring", "profiles", pick(d, "default", "default", "active")}, own}}
		if s.Profile == "default" {
			profiles = strings.Split(own, ",")
		}
	}
	s.Sources = []file{d.springFile("application"+extension, first, pick(d, 0, 0, 1, 2, 3))}
	for _, profile := range profiles {
		if d.chance(10) {
			extension = pick(d, ".yml", ".properties")
		}
		if overlay := d.springFile("application-"+profile+extension, nil, 0); profile == "cloud" && d.chance(20) {
			s.Beside = append(s.Beside, overlay) // The user forgot to name it.
		} else if d.chance(85) {
			s.Sources = append(s.Sources, overlay)
		}
	}
	if d.chance(6) {
		s.Sources = append(s.Sources,
			file{
				"prod.env", pick(d, "SERVER_PORT=81\n", "DB_MAX_POOL_SIZE=7\n", "DB_MAXPOOLSIZE=7\n",
					"MY_APP_ALLOWED_HOSTS_0=e\n", "DB_HOST=e\n"),
			})
	}
	s.Format = pick(d, "", "", document.Properties, document.Properties,
		document.Properties, document.YAML, document.EnvFile)
	return s
}

var quarkusSettings = []setting{
	{"quarkus http port", []string{"8080", "8082", "0"}},
	{"quarkus http cors origins", []string{"'*'", "[a b]", "[c]"}},
	{"quarkus datasource jdbc url", []string{"jdbc:h2:mem:db", "jdbc:postgresql://${db.host:db}/shop"}},
	{"quarkus datasource password", []string{"dev", "prod", "''"}},
	{"quarkus log level", []string{"INFO", "DEBUG"}},
	{"quarkus hibernate-orm log sql", []string{"true", "false"}},
	{"db host", []string{"localhost", "db.prod", "db.eu"}},
	{"db max-size", []string{"5", "50"}},
	{"greeting message", []string{"Hello", "Grüße"}},
	{"greeting suffix", []string{"'!'", "''"}},
}

func quarkusSet(d generator) (s set) {
	extension := pick(d, ".properties", ".properties", ".properties", ".yaml")
	for _, name := range []string{"application", "prod", "eu"}[:pick(d, 2, 2, 3)] {
		entries := d.entries(quarkusSettings, 2, 6)
		for _, profile := range []string{"%dev", "%test", "%prod", "%dev,test"} {
			for _, e := range d.entries(quarkusSettings, 1, 2) {
				if d.chance(25) {
					entries = append(entries, entry{append([]string{profile}, e.path...), e.value})
				}
			}
		}
		text := d.properties(entries)
		if extension == ".yaml" {
			text = d.yaml(entries, "")
		}
		s.Sources = append(s.Sources, file{name + extension, d.windows(text)})
	}
	s.Profile = pick(d, "", "", "prod", "dev")
	return s
}
