package httpapi

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// tableBelow returns the rows of the first table of a page below a heading.
func tableBelow(t *testing.T, name, heading string) (rows []string) {
	t.Helper()
	page, err := os.ReadFile("../../../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(page), "\n"+heading+"\n")
	if !found {
		t.Fatalf("%s has no %q", name, heading)
	}
	_, table, _ := strings.Cut(section, "|\n|---")
	_, table, _ = strings.Cut(table, "|\n")
	for line := range strings.Lines(table) {
		if !strings.HasPrefix(line, "|") {
			break
		}
		rows = append(rows, strings.TrimSpace(line))
	}
	return rows
}

// sameRows compares a table of the page with what the code says.
func sameRows(t *testing.T, name, heading string, want []string) {
	t.Helper()
	got := tableBelow(t, name, heading)
	for _, row := range want {
		if !slices.Contains(got, row) {
			t.Errorf("%s, %q lacks\n%s", name, heading, row)
		}
	}
	for _, row := range got {
		if !slices.Contains(want, row) {
			t.Errorf("%s, %q has a row that differs from the code:\n%s", name, heading, row)
		}
	}
	if len(got) < 20 {
		t.Errorf("%s, %q has only %d rows: is it still a table?", name, heading, len(got))
	}
}

func TestThePageOfTheAPITellsEveryError(t *testing.T) {
	var want []string
	for _, k := range problem.Kinds() {
		code, outcome, retryable := k.Code, "rejected", "no"
		if k == problem.Invalid {
			code += "_..."
		}
		if remedy.ByCode[k.Code] == "" {
			t.Errorf("%s has no remedy", k.Code)
		}
		if k.MayBeApplied {
			outcome = "unknown"
		}
		if k.Retryable {
			retryable = "yes"
		}
		want = append(want,
			fmt.Sprintf("| %d | `%s` | %s | %s | %s |", k.Status, code, outcome, retryable, remedy.ByCode[k.Code]))
	}
	sameRows(t, "docs/reference/errors.md", "## Errors", want)
}

// size is a number of bytes as the page writes it.
type size int64

func (s size) String() string {
	for _, unit := range []struct {
		shift int
		name  string
	}{{30, "GiB"}, {20, "MiB"}, {10, "KiB"}} {
		if s >= 1<<unit.shift && s%(1<<unit.shift) == 0 {
			return fmt.Sprintf("%d %s", s>>unit.shift, unit.name)
		}
	}
	return fmt.Sprintf("%d bytes", int64(s))
}

// apiLimit is a row of the page's table of limits.
type apiLimit struct {
	what  string
	value any
}

func apiLimits() []apiLimit {
	o := Options{}.withDefaults()
	set := config.NewState().View().Settings
	millis := func(n uint64) time.Duration { return time.Duration(n) * time.Millisecond }
	return []apiLimit{
		{"namespace name", size(config.MaxNamespaceBytes)},
		{"key or prefix", size(config.MaxKeyBytes)},
		{"value", size(config.MaxValueBytes)},
		{"media type", size(config.MaxMediaTypeBytes)},
		{"idempotency key", size(config.MaxIdempotencyKeyBytes)},
		{"schema", size(config.MaxSchemaBytes)},
		{"schemas per namespace", config.MaxSchemas},
		{"access document", size(access.MaxDocumentBytes)},
		{"can-i body", size(maxCanIBytes)},
		{"settings body", size(maxSettingsBytes)},
		{"idempotency keys per namespace", config.MaxKeptResults},
		{"keys per revision", config.MaxRevisionChanges},
		{"bytes per revision", size(config.MaxRevisionBytes)},
		{"default store quota", size(set.QuotaBytes)},
		{"default history age", fmt.Sprintf("%d days", millis(set.HistoryAgeMillis)/(24*time.Hour))},
		{"default history revisions", set.HistoryRevisions},
		{"default history size", size(set.HistoryBytes)},
		{"default page size", config.DefaultListLimit},
		{"maximum page size", config.MaxListLimit},
		{"values per page, after the first", size(config.MaxValueBytes)},
		{"operations or conditions per transaction", config.MaxTxnOperations},
		{"releases per namespace", config.MaxReleases},
		{"release name", size(config.MaxReleaseNameBytes)},
		{"release body", size(maxReleaseBodyBytes)},
		{"channels per namespace", config.MaxChannels},
		{"channel name", size(config.MaxChannelNameBytes)},
		{"channel or rollout body", size(maxChannelBodyBytes)},
		{"transaction body", size(maxTxnBytes)},
		{"rollback reason", size(config.MaxReasonBytes)},
		{"batch items", maxBatchItems},
		{"batch body", size(maxBatchBytes)},
		{"body of a question about fields", size(maxQuestionBytes)},
		{"preview body", size(maxTxnBytes)},
		{"non-streamed reply", size(maxReplyBytes)},
		{"streamed listing", maxStreamDuration},
		{"wait for a change", maxWait},
		{"bookmark interval", o.BookmarkInterval},
		{"time for a watcher to read 64 KiB", o.WatchWriteTimeout},
		{"read timeout", o.ReadTimeout},
		{"write timeout", o.WriteTimeout},
		{"request headers", size(int64(httpserver.New(nil, nil).MaxHeaderBytes))},
		{"query", size(maxQueryBytes)},
		{"entity tags in one header", maxTags},
		{"JSON depth in a request", maxJSONDepth},
		{"array items in a request", maxJSONItems},
		{"connections per node", httpserver.DefaultMaxConnections},
		{"concurrent requests per node", o.MaxRequests},
		{"streamed listings per node", o.MaxStreams},
		{"pages with `limit` above 100 and previews of reverts, per node", queued(gate.MaxLargeReads)},
		{"searches per node", queued(config.MaxSearches)},
		{"rollbacks, their dry runs and new releases per node", queued(config.MaxBulkWrites)},
		{"reverts and their dry runs per node", queued(gate.MaxReverts)},
		{"watches and long polls per node", config.DefaultMaxWatches},
		{"concurrent renders and patches per node", o.MaxDocuments},
		{"render cache per node", size(o.MaxRenderedBytes)},
		{"buffered request bodies per node", size(o.MaxBodyBytes)},
		{"buffered replies per node", size(o.MaxReplyBytes)},
	}
}

func TestThePageOfTheAPITellsTheLimits(t *testing.T) {
	var want []string
	for _, limit := range apiLimits() {
		text := fmt.Sprint(limit.value)
		if d, ok := limit.value.(time.Duration); ok {
			text = fmt.Sprintf("%g s", d.Seconds())
			if d >= time.Minute {
				text = fmt.Sprintf("%g min", d.Minutes())
			}
		}
		want = append(want, fmt.Sprintf("| %s | %s |", limit.what, text))
	}
	sameRows(t, "docs/reference/limits.md", "## Store and HTTP", want)
}

func queued(limit int) string { return fmt.Sprint(limit, " at a time; others wait, then get 503") }
