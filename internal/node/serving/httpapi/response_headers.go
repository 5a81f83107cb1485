package httpapi

import (
	"net/http"
	"strconv"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// Constant header values are allocated once. Sharing them is safe, because http.Header replaces or appends to a
// slice, and never changes its elements.
var (
	noSniff         = []string{"nosniff"}
	sandbox         = []string{"sandbox"}
	sameOrigin      = []string{"same-origin"}
	noCache         = []string{"private, no-cache, no-transform"}
	varyAccept      = []string{"Accept"}
	closeConnection = []string{"close"}
	dryRunOn        = []string{"1"}
	leaderKnown     = []string{"known"}
	leaderUnknown   = []string{"unknown"}

	levelValues = map[config.Level][]string{
		config.Linear:  {config.Linear.String()},
		config.Session: {config.Session.String()},
		config.Bounded: {config.Bounded.String()},
		config.Local:   {config.Local.String()},
	}
)

// setCommonHeaders sets the headers of every reply. They keep a browser from running a stored value as a page, or
// including it in another origin's page. They keep a proxy such as Envoy from compressing it and dropping its ETag.
func (h *Handler) setCommonHeaders(header http.Header) {
	header["X-Content-Type-Options"] = noSniff
	header["Content-Security-Policy"] = sandbox
	header["Cross-Origin-Resource-Policy"] = sameOrigin
	header["Cache-Control"] = noCache
	if h.ClusterID != "" {
		header["Conclave-Cluster-Id"] = h.clusterHeader
	}
}

// setMetaHeaders sets the headers with the read metadata: the revision, the consistency, whether a leader is
// known, and the staleness.
func setMetaHeaders(header http.Header, s config.Standing) {
	header["Conclave-Revision"] = []string{strconv.FormatUint(s.Revision, 10)}
	header["Conclave-Consistency"] = levelValues[s.Level]
	header["Conclave-Leader"] = leaderUnknown
	if s.LeaderKnown {
		header["Conclave-Leader"] = leaderKnown
	}
	if s.Level == config.Local || s.Level == config.Bounded {
		header["Conclave-Staleness-Ms"] = []string{stalenessMillis(s.Staleness)}
	}
}

// stalenessMillis formats a staleness in milliseconds. It rounds up, so that data never looks newer than it is.
func stalenessMillis(d time.Duration) string {
	if d == config.NeverFresh {
		return "unknown"
	}
	millis := (d + time.Millisecond - 1) / time.Millisecond
	return strconv.FormatInt(int64(millis), 10)
}
