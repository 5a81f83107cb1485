package repository

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/s3"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// behindProxy returns a repository for endpoint. Whatever host it names, every
// connection goes to a loopback proxy in front of a real S3 server. If intercept
// returns true, it has answered the request itself.
func behindProxy(
	t *testing.T, o S3Options, intercept func(http.ResponseWriter, *http.Request) bool,
) (r *Repository, dir string) {
	server := s3.Start(t, s3.Options{Domain: must(url.Parse(o.Endpoint)).Host})
	forward := httputil.NewSingleHostReverseProxy(must(url.Parse(server.Endpoint)))
	forward.Transport = &http.Transport{DisableKeepAlives: true, DisableCompression: true}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	o.AccessKey, o.SecretKey = s3.AccessKey, s3.SecretKey
	o.dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", proxy.Listener.Addr().String())
	}
	return must(New("s3://backups", o)), server.Dir
}

func TestRequestsUseTheGivenHostAndKnownLengths(t *testing.T) {
	tier.Long(t)
	for _, host := range []string{
		"s3.us-east-1.amazonaws.com", "s3.dualstack.us-east-1.amazonaws.com", "storage.googleapis.com", "s3.invalid",
	} {
		t.Run(host, func(t *testing.T) {
			var parts atomic.Int64
			r, _ := behindProxy(t, S3Options{Endpoint: "http://" + host, VirtualHosts: host == "s3.invalid"},
				func(w http.ResponseWriter, r *http.Request) bool {
					if r.Host != "backups."+host {
						t.Errorf("%s went to %s", r.URL, r.Host)
					}
					if r.Method == http.MethodPut && (r.ContentLength <= 0 || r.Header.Get("Content-Md5") == "" ||
						strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING")) {
						t.Errorf("PUT %s has length %d and headers %v", r.URL, r.ContentLength, r.Header)
					}
					fail := r.URL.Query().Has("partNumber") && parts.Add(1) == 2
					if fail {
						w.WriteHeader(http.StatusServiceUnavailable)
					}
					return fail
				})
			save(t, r, ours, 1, 1)
			must(r.Save(t.Context(), stream(ours, 2, 2, partBytes+100, 0), nil))
			wantRevisions(t, r, 1, 2)
			if parts.Load() != 3 {
				t.Errorf("%d requests for two parts and one retry", parts.Load())
			}
		})
	}
}

// breakReadBack cuts off the download of a backup, if r is one and times is still positive.
func breakReadBack(w http.ResponseWriter, r *http.Request, times *atomic.Int64) bool {
	if r.Method != http.MethodGet || !strings.HasSuffix(r.URL.Path, ".gz") || times.Add(-1) < 0 {
		return false
	}
	w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
	w.Header().Set("Content-Length", "100")
	_, _ = w.Write([]byte("x"))
	return true
}

func TestRefusedUploadNamesServerSideEncryption(t *testing.T) {
	tier.Long(t)
	r, _ := behindProxy(t, S3Options{Endpoint: "http://s3.invalid"}, func(w http.ResponseWriter, r *http.Request) bool {
		isUpload := r.Method == http.MethodPut
		if isUpload {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		}
		return isUpload
	})
	_, err := r.Save(t.Context(), stream(ours, 1, 1, 100, 0), nil)
	wantError(t, err, "x-amz-server-side-encryption")
}

func TestRegionLookupAndReadBackAreRetried(t *testing.T) {
	tier.Long(t)
	var lookups, breaks atomic.Int64
	breaks.Store(2)
	r, _ := behindProxy(t, S3Options{Endpoint: "http://s3.invalid"}, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("location") && lookups.Add(1) <= 2 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		}
		return breakReadBack(w, r, &breaks)
	})
	save(t, r, ours, 1, 1)
	wantRevisions(t, r, 1)
	if lookups.Load() != 3 || breaks.Load() != -1 {
		t.Errorf("%d lookups and %d read-backs, want 3 of each", lookups.Load(), 2-breaks.Load())
	}
}

func TestUnreadableUploadIsKeptButNotListed(t *testing.T) {
	tier.Long(t)
	var breaks atomic.Int64
	breaks.Store(maxAttempts)
	r, dir := behindProxy(t, S3Options{Endpoint: "http://s3.invalid"}, func(w http.ResponseWriter, r *http.Request) bool {
		return breakReadBack(w, r, &breaks)
	})
	entry, err := r.Save(t.Context(), stream(ours, 1, 1, 100, 0), nil)
	wantError(t, err, entry.Name+" was kept")
	wantRevisions(t, r)
	if files := must(filepath.Glob(dir + "/" + ours + "/*")); len(files) != 1 {
		t.Errorf("the bucket holds %v", files)
	}
}
