package raftcluster

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// alertRule holds the fields of a Prometheus alert that the tests check.
type alertRule struct {
	Alert       string            `json:"alert"`
	Expr        string            `json:"expr"`
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
}

func readAlerts(t *testing.T) []alertRule {
	t.Helper()
	file, err := os.ReadFile(filepath.Join("..", "..", "..", "config", "monitoring", "alerts.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var resource struct {
		Spec struct {
			Groups []struct{ Rules []alertRule }
		}
	}
	if err := yaml.Unmarshal(file, &resource); err != nil {
		t.Fatal(err)
	}
	return resource.Spec.Groups[0].Rules
}

// alertSections are the sections on metrics to alert on, by the anchors of their
// headings.
func alertSections(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "troubleshooting.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, chapter, _ := strings.Cut(string(page), "\n## Metrics to alert on\n")
	parts := strings.Split(chapter, "\n### ")
	sections := map[string]string{}
	for _, part := range parts[1:] {
		heading, text, _ := strings.Cut(part, "\n")
		anchor := regexp.MustCompile("[^a-z0-9_ -]").ReplaceAllString(strings.ToLower(heading), "")
		sections[strings.ReplaceAll(anchor, " ", "-")] = text
	}
	return sections
}

// Each alert links to a section of the manual that names it.
func TestEachAlertHasItsSectionAndEachSectionItsAlert(t *testing.T) {
	sections, alerted := alertSections(t), map[string]bool{}
	for _, rule := range readAlerts(t) {
		_, anchor, _ := strings.Cut(rule.Annotations["runbook_url"], "/docs/troubleshooting.md#")
		alerted[anchor] = true
		if !strings.Contains(sections[anchor], "**"+rule.Alert+"**") {
			t.Errorf("the section %q doesn't name its alert %s", anchor, rule.Alert)
		}
		if severity := rule.Labels["severity"]; (severity != "critical" && severity != "warning") ||
			rule.Annotations["summary"] == "" {
			t.Errorf("%s has severity %q and says %q", rule.Alert, severity, rule.Annotations["summary"])
		}
	}
	for anchor := range sections {
		if !alerted[anchor] {
			t.Errorf("no alert leads to the section %q", anchor)
		}
	}
	if len(sections) < 15 {
		t.Errorf("there are %d sections: has their way of being written changed?", len(sections))
	}
}
