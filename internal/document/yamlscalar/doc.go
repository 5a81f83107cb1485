// Package yamlscalar knows which unquoted YAML scalars the common parsers read differently: PyYAML and SnakeYAML,
// which follow YAML 1.1, Go's yaml.v3, and the parsers of YAML 1.2.
//
// It promises one answer to every writer of YAML. A writer may quote more strings than NeedsQuotes asks for, but
// never fewer. test/e2e/frameworks checks the answers against the real parsers.
//
// It never parses a file.
//
// Renders, patches, exports and the agent's templates call it.
package yamlscalar
