package deploy

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/protect"
)

// runPostRender implements "protect --post-render". It prints the manifests with the pods pointed at exported
// copies of their ConfigMaps, and with the resources that roll those out. After an error it prints no manifests,
// so that a pipeline applies nothing.
func runPostRender(env *command.Env, o *protectOptions) error {
	env.WarnIgnored("--post-render prints YAML", "output")
	plan, err := o.plan(env)
	var stream []byte
	if err == nil {
		// Errors from here on are not usage errors.
		env.Connected = true
		stream, err = plan.PostRender()
	}
	if err != nil {
		return errors.Join(err, saveReport(o.report, fmt.Sprintf("%s: %v\n", env.ProgramName(), err)))
	}
	report := formatReport(plan)
	fmt.Fprint(env.Stderr, report)
	if err := saveReport(o.report, report); err != nil {
		return err
	}
	_, err = env.Stdout.Write(stream)
	return err
}

func formatReport(plan *protect.Plan) string {
	var report strings.Builder
	for _, finding := range plan.Findings {
		fmt.Fprintln(&report, finding)
	}
	for _, warning := range plan.Warnings {
		fmt.Fprintln(&report, "warning:", warning)
	}
	advice := plan.TimeoutAdvice()
	if advice != "" {
		fmt.Fprintln(&report, advice)
	}
	fmt.Fprintln(&report, plan.Total())
	return report.String()
}

// saveReport writes the report to the file of --report, if there is one.
func saveReport(path, report string) error {
	if path == "" {
		return nil
	}
	if err := os.WriteFile(path, []byte(report), 0o644); err != nil {
		return fmt.Errorf("%w; pass a writable file to --report", err)
	}
	return nil
}
