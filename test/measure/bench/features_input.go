package main

import (
	"encoding/json"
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
//	bare/         an overlay for each file of files/base/ that deletes a section by accident
//	renamed/      files/base/ with another extension
//	large/        an app.yaml with other values
//	bare.yaml     an overlay for app.yaml that deletes each section by accident
//	broken.yaml   an app.yaml whose last line doesn't parse
//	no-pool.yaml  an overlay for app.yaml that deletes a required field of each section
//	schema.json   a schema of app.yaml
//	typo.json     a schema with a misspelled keyword for half of the services
//	template      a line for each file of a layer
//	requests/     the console's request bodies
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
		"no-pool.yaml":   sections(func() string { return "  db: {pool: null}\n" }),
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
	properties := object{}
	for i := range services {
		files[fmt.Sprintf("changed/svc%d.yaml", i)] = settings("")
		files[fmt.Sprintf("renamed/svc%d.yml", i)] = settings("")
		files[fmt.Sprintf("bare/svc%d.yaml", i)] = "db:\n"
		properties[fmt.Sprint("svc", i/2)] = object{"requierd": []string{"db"}} // A schema has at most 2,000 subschemas.
	}
	documents := consoleRequests(files["stored/large/prod/app.yaml"], files["stored/large/staging/app.yaml"])
	documents["typo.json"] = object{"properties": properties}
	for name, document := range documents {
		text, err := json.Marshal(document)
		if err != nil {
			return err
		}
		files[name] = string(text)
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

// object is a JSON object.
type object = map[string]any

// consoleRequests returns the bodies in requests/, by their paths. prod and staging are the app.yaml of those layers.
func consoleRequests(prod, staging string) map[string]object {
	const key = "large/prod/app.yaml"
	layers := []string{"large/base/", "large/prod/"}
	file := func(text string) object { return object{"key": key, "text": text} }
	return map[string]object{
		"requests/promote.json": {"target": file(prod), "copy": object{
			"layers": layers, "key": object{"name": "app.yaml"}, "field": "/svc0/server/host",
			"source": object{"key": "large/staging/app.yaml", "text": staging},
		}},
		"requests/undo.json": {
			"target": file("first: 2\n" + staging),
			"undo":   object{"before": file("first: 1\n" + prod), "after": file("first: 1\n" + staging)},
		},
		"requests/tray.json": {"layers": layers, "writes": []object{{"op": "put", "key": key, "text": staging}}},
	}
}
