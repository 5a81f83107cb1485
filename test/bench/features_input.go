package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// writeFeatureInput generates these files and folders in dir:
//
//	stored/       the namespace at the start, with the next three folders
//	  files/      the layers base/, prod/ and staging/, each with a YAML file for each service
//	  large/      the same layers, each with one app.yaml that has a section for each service
//	  pairs/      base/, and prod/ with an overlay that is named for it, for each service
//	changed/      files/base/ with other values
//	more-pairs/   pairs/ with twice as many services
//	large/        an app.yaml with other values
//	bare.yaml     an overlay for app.yaml that deletes each section by accident
//	broken.yaml   an app.yaml whose last line doesn't parse
//	schema.json   a schema of app.yaml
//	template      a line for each file of a layer
func writeFeatureInput(dir string, services int, seed uint64) error {
	random := rand.New(rand.NewPCG(seed, 1)) // repeatable data
	settings := func(indent string) string {
		text := fmt.Sprintf("server:\n  port: %d\n  host: h%x.internal\ndb:\n  pool: %d\nfeatures: [a, b, c]\n",
			1024+random.IntN(9000), random.Uint32(), 1+random.IntN(99))
		return indent + strings.ReplaceAll(strings.TrimSuffix(text, "\n"), "\n", "\n"+indent) + "\n"
	}
	sections := func(body func() string) string {
		var text strings.Builder
		for i := range services {
			fmt.Fprintf(&text, "svc%d:\n%s", i, body())
		}
		return text.String()
	}
	largeFile := func() string { return sections(func() string { return settings("  ") }) }
	files := map[string]string{
		"large/app.yaml": largeFile(),
		"bare.yaml":      sections(func() string { return "" }),
		"broken.yaml":    largeFile() + "last: [\n",
		"schema.json":    `{"additionalProperties": {"properties": {"db": {"required": ["pool"]}}}}`,
		"template":       "{{range $name, $file := .}}{{$name}} {{$file.db.pool}}\n{{end}}",
	}
	for _, layer := range []string{"base", "prod", "staging"} {
		files["stored/large/"+layer+"/app.yaml"] = largeFile()
		for i := range services {
			files[fmt.Sprintf("stored/files/%s/svc%d.yaml", layer, i)] = settings("")
		}
	}
	for i := range 2 * services {
		for _, name := range []string{fmt.Sprintf("base/svc%d.json", i), fmt.Sprintf("prod/svc%d-prod.json", i)} {
			files["more-pairs/"+name] = fmt.Sprintf(`{"pool": %d}`, random.IntN(99))
			if i < services {
				files["stored/pairs/"+name] = files["more-pairs/"+name]
			}
		}
	}
	for i := range services {
		files[fmt.Sprintf("changed/svc%d.yaml", i)] = settings("")
	}
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}
