package main

import (
	"os"

	// The image has no CA files, and an endpoint or S3 server may have a public certificate.
	_ "golang.org/x/crypto/x509roots/fallback"

	"github.com/conclave-dev/conclave/internal/cli"
	"github.com/conclave-dev/conclave/internal/system/buildinfo"
)

// version is set by the linker.
var version = "dev"

func main() { cli.Main(buildinfo.Version(version), os.Exit) }
