// Command conclave reads and writes the configuration in a Conclave cluster. Installed as
// kubectl-conclave, it is a kubectl plugin.
//
// docs/reference/commands.md lists its commands and exit statuses. The code is in internal/cli.
package main
