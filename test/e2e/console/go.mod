// This file keeps Go files in node_modules out of the main module's ./... pattern.
module github.com/conclave-dev/conclave/test/e2e/console

go 1.26.0
