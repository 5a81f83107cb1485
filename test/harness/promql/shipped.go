package promql

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"
)

// Exporter is a program that serves metrics.
type Exporter int

// Each query belongs to exactly one exporter.
const (
	Node Exporter = iota
	Operator
	Agent
)

var operatorMetric = regexp.MustCompile(`conclave_raftcluster_|conclave_config_synced|conclave_configset_|conclave_configchannel_|conclave_configexport_|controller_runtime_|leader_election_`)

func exporterOf(expr string) Exporter {
	switch {
	case operatorMetric.MatchString(expr):
		return Operator
	case strings.Contains(expr, "conclave_agent_"):
		return Agent
	}
	return Node
}

// CheckShipped checks that an exporter's queries, in the dashboard and the alerts of dir, use only metrics and
// labels that occur in scrape. scrape is that exporter's /metrics page.
func CheckShipped(dir string, exporter Exporter, scrape string) error {
	var problems []error
	exported := parseScrape(scrape)
	for file, parse := range map[string]func([]byte) ([]query, error){
		"grafana/dashboard.json": dashboardQueries,
		"alerts.yaml":            alertQueries,
	} {
		text, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			return err
		}
		queries, err := parse(text)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		checked := 0
		for _, q := range queries {
			if exporterOf(q.Expr) != exporter {
				continue
			}
			checked++
			if err := exported.check(q); err != nil {
				problems = append(problems, fmt.Errorf("%s: %s: %w", file, q.Expr, err))
			}
		}
		needsQuery := exporter != Agent || file == "alerts.yaml" // The dashboard shows no agents.
		if needsQuery && checked == 0 {
			problems = append(problems, fmt.Errorf("%s: found no query", file))
		}
	}
	return errors.Join(problems...)
}

// panel is a Grafana panel, or a row or dashboard that contains panels.
type panel struct {
	Targets []query
	Panels  []panel
}

func (p panel) queries() []query {
	all := p.Targets
	for _, child := range p.Panels {
		all = append(all, child.queries()...)
	}
	return all
}

// labelValues matches Grafana's label_values(SELECTOR, LABEL), which isn't PromQL. dashboardQueries rewrites it
// as "group by (LABEL) (SELECTOR)".
var labelValues = regexp.MustCompile(`^label_values\((.*), *(\w+)\)$`)

func dashboardQueries(text []byte) ([]query, error) {
	var dashboard struct {
		panel
		Templating struct {
			List []struct{ Type, Query string }
		}
	}
	err := json.Unmarshal(text, &dashboard)
	all := dashboard.queries()
	for _, variable := range dashboard.Templating.List {
		if variable.Type == "query" {
			all = append(all, query{Expr: labelValues.ReplaceAllString(variable.Query, "group by ($2) ($1)")})
		}
	}
	return all, err
}

func alertQueries(text []byte) (all []query, err error) {
	type rule struct {
		Expr        string
		Annotations struct{ Summary string }
	}
	var resource struct {
		Spec struct{ Groups []struct{ Rules []rule } }
	}
	err = yaml.Unmarshal(text, &resource)
	for _, group := range resource.Spec.Groups {
		for _, r := range group.Rules {
			all = append(all, query{Expr: r.Expr, Text: r.Annotations.Summary})
		}
	}
	return all, err
}
