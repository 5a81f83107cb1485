package agent

import (
	"fmt"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file validates the configuration that the store has rendered, and converts it for the program.

// content is a document in the form in which the program gets it.
type content struct {
	// data is the document, or the output of --template.
	data []byte
	// variables holds data as NAME=value pairs, if the program gets it as its environment. Otherwise it is nil.
	variables []string
	// files holds data split into files, for --to-dir.
	files []client.TreeFile
	// checked has the results of syntaxWarnings, by the name of each file.
	checked map[string]checkedFile
}

// toContent validates a document and converts it to content.
func (a *Agent) toContent(doc *client.Copy) (*content, error) {
	c, err := a.convert(doc)
	if err != nil {
		return nil, err
	}
	if name := LoaderVariable(doc.Source.Format, doc.Document); name != "" {
		return nil, fmt.Errorf("the variable %s controls the C library and can make it load code; rename its key", name)
	}
	return c, nil
}

// convert runs the template on a document, or splits it into files or variables, as the flags require.
func (a *Agent) convert(doc *client.Copy) (*content, error) {
	var err error
	c := &content{data: doc.Document}
	switch format := doc.Source.Format; {
	case a.template != nil:
		c.data, err = executeTemplate(a.template, doc.Document)
	case format == client.FormatTree:
		c.files, err = client.DecodeTree(doc.Document)
	// Without --to or --to-dir, the document becomes the program's environment.
	case a.destination == nil:
		c.variables, err = parseVariables(doc.Document)
	// In the remaining cases, the variables go to a file unchanged, and are only validated. Both checks reject
	// reserved names, such as PATH and LD_PRELOAD.
	case format == client.FormatEnv:
		_, err = document.ParseEnv(doc.Document)
	case format == client.FormatDotenv, format == client.FormatEnvFile:
		err = checkReservedNames(format, doc.Document)
	}
	return c, err
}
