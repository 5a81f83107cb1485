package protect

import (
	"embed"
	"regexp"
	"strconv"
	"strings"
	"text/template"

	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

//go:embed templates
var templates embed.FS

// templateData is the input of all templates.
type templateData struct {
	*Plan
	// Policy is the indented end of the ConfigChannel's spec.
	Policy string
	// InRelease is set if the resources are installed and deleted together with the application.
	InRelease bool
	// Checksum is the hash of the ConfigMaps' data. It is set with InRelease.
	Checksum string
	// PluginName is a folder's name as a Helm plugin.
	PluginName string
}

// annotationPointer returns the JSON pointer to a pod annotation.
func annotationPointer(name string) string {
	return jsonpointer.Child("/spec/template/metadata/annotations", name)
}

// render executes the template of the named file.
func render(name string, data templateData) (string, error) {
	functions := template.FuncMap{
		"quote":             strconv.Quote,
		"exactly":           regexp.QuoteMeta,
		"annotationPointer": annotationPointer,
		"folderFormat":      func() int { return folderFormat },
		"ownKey":            func() string { return placeholderKey },
		"ownValue":          func() string { return placeholderValue },
	}
	parsed, err := template.New("").Funcs(functions).ParseFS(templates, "templates/*")
	if err != nil {
		return "", err
	}
	var text strings.Builder
	err = parsed.ExecuteTemplate(&text, name+".tmpl", data)
	return text.String(), err
}
