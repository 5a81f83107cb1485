package transfer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/exchange"
)

// formatList holds the values of a --format flag. The first is the default.
type formatList []exchange.Format

func (l formatList) names() (names []string) {
	for _, format := range l {
		names = append(names, string(format))
	}
	return names
}

func (l formatList) String() string {
	return strings.Join(l[:len(l)-1].names(), ", ") + " or " + string(l[len(l)-1])
}

func (l formatList) addFlag(cmd *cobra.Command, format *string) {
	cmd.Flags().StringVar(format, "format", string(l[0]), l.String())
	command.CompleteFlag(cmd, "format", cobra.FixedCompletions(l.names(), cobra.ShellCompDirectiveNoFileComp))
}

func (l formatList) parse(name string) (exchange.Format, error) {
	if !slices.Contains(l, exchange.Format(name)) {
		return "", fmt.Errorf("--format %s: want %v", name, l)
	}
	return exchange.Format(name), nil
}
