package opsapi

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/singleflight"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

const (
	// bodyBytesMax bounds the body of a request.
	bodyBytesMax = 64 << 10
	// scrapesMax limits the concurrent requests for /metrics.
	scrapesMax = 4
)

// Node reports the health and status of the node. Its methods are called concurrently. Alive, Ready and
// LeaderKnown must return at once, even if the Raft loop hangs. Status may then take a second or two.
type Node interface {
	// Status returns the node's view of itself and of its cluster.
	Status() admin.Status
	// Contacts returns which members the node hears from, if it leads. It must be cheap, and must
	// fail once the node is stopping.
	Contacts(ctx context.Context) (admin.Contacts, error)
	// Alive returns an error if the node should be restarted, because its Raft loop has been stuck for longer
	// than load can explain. A lost quorum, a missing leader or a full disk doesn't cause an error.
	Alive() error
	// Ready reports whether clients should be sent to the node. If not, it also returns a readable reason.
	Ready() (ready bool, reason string)
	// LeaderKnown returns whether the node knows a leader of its cluster.
	LeaderKnown() bool
	// Probe makes one linearizable read through the cluster. It returns an error unless that succeeds before ctx
	// ends.
	Probe(ctx context.Context) error
}

// Options configures the operations port. Node, Admin and Metrics are required.
type Options struct {
	// Node reports health and status.
	Node Node
	// Admin executes admin operations.
	Admin Admin
	// Metrics is the source of /metrics.
	Metrics prometheus.Gatherer
	// AdminTokenFile and OperatorTokenFile hold the bearer tokens of admins and of the operator: one token a
	// line, at least 16 bytes each, and at most 16 tokens. The files are read at each request, so a token can be
	// rotated by listing both the old and the new one for a while. With an empty name, no token has that role.
	// If OperatorTokenFile is set, only the operator may change the membership.
	AdminTokenFile    string
	OperatorTokenFile string
	// Backups, unless nil, serves the backup and restore routes. The tokens in BackupTokenFile and
	// RestoreTokenFile are valid only for the matching route. Either file may be missing or empty.
	Backups          Backups
	BackupTokenFile  string
	RestoreTokenFile string
	// ClusterID is the cluster whose client certificates are accepted as credentials. The HTTP server must
	// request and verify them. If it is empty, no certificate is accepted.
	ClusterID string
	// ProbeTimeout limits the read behind /quorumz; default 2 s.
	ProbeTimeout time.Duration
	// OperationTimeout limits each admin operation. After a timeout, the outcome is unknown. The default is 45
	// s, below the minute that a node's server allows for a response.
	OperationTimeout time.Duration
	// Log gets a line for each admin request; default slog.Default().
	Log *slog.Logger
}

// Validate returns an error for the first invalid option. It reads the token files, so that a node with unusable
// tokens fails at startup.
func (o Options) Validate() error {
	switch {
	case o.Node == nil:
		return errors.New("opsapi: the node is missing")
	case o.Admin == nil:
		return errors.New("opsapi: the admin is missing")
	case o.Metrics == nil:
		return errors.New("opsapi: the metrics are missing")
	case o.ProbeTimeout < 0 || o.OperationTimeout < 0:
		return errors.New("opsapi: a timeout is negative")
	}
	return o.credentials().check()
}

// credentials returns the token file of each role.
func (o Options) credentials() credentials {
	return credentials{
		{roleAdmin, o.AdminTokenFile}, {roleOperator, o.OperatorTokenFile},
		{roleBackup, o.BackupTokenFile}, {roleRestore, o.RestoreTokenFile},
	}
}

// api is the handler behind New.
type api struct {
	node        Node
	admin       Admin
	backups     Backups
	credentials credentials
	clusterID   string
	// managed is set if the Kubernetes operator runs the cluster. Only it may then change the membership.
	managed      bool
	crossOrigin  *http.CrossOriginProtection
	probeTimeout time.Duration
	// probes lets concurrent requests to /quorumz share one probe.
	probes           singleflight.Group
	operationTimeout time.Duration
	// operationSlots is the semaphore of the admin operations in progress.
	operationSlots chan struct{}
	// contactPolls is the semaphore of the requests for contacts.
	contactPolls chan struct{}
	log          *slog.Logger
}

// New returns the handler of the operations port. The caller's HTTP server must set the timeouts and header
// limits.
func New(o Options) (http.Handler, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o.ProbeTimeout = cmp.Or(o.ProbeTimeout, 2*time.Second)
	o.OperationTimeout = cmp.Or(o.OperationTimeout, 45*time.Second)
	o.Log = cmp.Or(o.Log, slog.Default())
	a := &api{
		node:             o.Node,
		admin:            o.Admin,
		credentials:      o.credentials(),
		clusterID:        o.ClusterID,
		managed:          o.OperatorTokenFile != "",
		backups:          o.Backups,
		contactPolls:     make(chan struct{}, contactPollsMax),
		crossOrigin:      http.NewCrossOriginProtection(),
		probeTimeout:     o.ProbeTimeout,
		operationTimeout: o.OperationTimeout,
		operationSlots:   make(chan struct{}, operationsMax),
		log:              o.Log,
	}
	metrics := promhttp.HandlerFor(o.Metrics, promhttp.HandlerOpts{
		MaxRequestsInFlight: scrapesMax,
		ErrorLog:            slog.NewLogLogger(o.Log.Handler(), slog.LevelError),
	})

	mux := http.NewServeMux()
	mux.HandleFunc("/", notFound)
	mux.HandleFunc("/livez", allowMethods(readMethods, a.livez))
	mux.HandleFunc("/readyz", allowMethods(readMethods, a.readyz))
	mux.HandleFunc("/quorumz", allowMethods(readMethods, a.quorumz))
	mux.HandleFunc("/metrics", allowMethods(readMethods, metrics.ServeHTTP))
	mux.HandleFunc("/admin/v1/status", a.authorized(allowMethods(readMethods, a.status)))
	mux.HandleFunc(admin.ContactsPath, a.authorized(allowMethods([]string{http.MethodGet}, a.contacts)))
	a.registerOperations(mux)
	if a.backups != nil {
		a.registerBackups(mux)
	}
	mux.HandleFunc("/admin/", a.authorized(notFound))
	registerProfiles(mux)
	return harden(mux), nil
}

// harden is middleware that sets the security headers of every response, and limits the size of request bodies.
func harden(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Content-Security-Policy", "sandbox")
		w.Header().Set("Cache-Control", "no-store")
		if r.URL.Path != restorePath { // The node bounds a backup by its memory limit.
			r.Body = http.MaxBytesReader(w, r.Body, bodyBytesMax)
		}
		next.ServeHTTP(w, r)
	})
}

// readMethods are the methods of an endpoint that changes nothing.
var readMethods = []string{http.MethodGet, http.MethodHead}

// allowMethods is middleware that responds with 405 to any method that isn't listed.
func allowMethods(methods []string, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains(methods, r.Method) {
			w.Header().Set("Allow", strings.Join(methods, ", "))
			writeProblem(w, admin.Problem{
				Status: http.StatusMethodNotAllowed,
				Code:   "method_not_allowed",
				Title:  "Method not allowed; use one from the Allow header",
				Detail: "use " + strings.Join(methods, " or "),
			})
			return
		}
		next(w, r)
	}
}

// notFound responds to unknown paths.
func notFound(w http.ResponseWriter, _ *http.Request) {
	writeProblem(w, admin.Problem{
		Status: http.StatusNotFound,
		Code:   "not_found",
		Title:  "No such endpoint on the operations port",
		Detail: "use /livez, /readyz, /quorumz, /metrics or /admin/v1/; keys are on the client port",
	})
}
