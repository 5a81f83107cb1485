package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tdewolff/minify/v2/js"
)

//go:embed static
var static embed.FS

const (
	root      = "/console/"
	ownOrigin = "connect-src 'self'"
)

// securityPolicy allows the node's own files only. Trusted Types without a policy
// make the browser refuse every call that would parse a string as markup or script.
const securityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " + ownOrigin + "; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// mediaTypes maps file extensions to media types. Package mime isn't used, because its results depend on the host's
// files.
var mediaTypes = map[string]string{
	".css":  "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// asset is an embedded file, ready to serve with or without gzip.
type asset struct {
	mediaType         string
	hash              [sha256.Size]byte
	plain, compressed []byte
}

// assets maps URL paths to files. It minifies and compresses them at the first request.
var assets = sync.OnceValues(func() (map[string]*asset, error) {
	all := map[string]*asset{}
	zip := gzip.NewWriter(nil)
	minifier := js.Minifier{KeepVarNames: true} // The names keep a browser's stack traces readable.
	err := fs.WalkDir(static, "static", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		plain, err := static.ReadFile(name)
		if err != nil {
			return err
		}
		if path.Ext(name) == ".js" {
			var minified bytes.Buffer
			if err := minifier.Minify(nil, &minified, bytes.NewReader(plain), nil); err != nil {
				return fmt.Errorf("minify %s: %w", name, err)
			}
			plain = minified.Bytes()
		}
		var compressed bytes.Buffer
		zip.Reset(&compressed)
		_, _ = zip.Write(plain) // A bytes.Buffer never fails.
		_ = zip.Close()
		all[root+strings.TrimSuffix(strings.TrimPrefix(name, "static/"), "index.html")] = &asset{
			mediaType: mediaTypes[path.Ext(name)], hash: sha256.Sum256(plain), plain: plain, compressed: compressed.Bytes(),
		}
		return nil
	})
	return all, err
})

// Handler serves the console under /console/. It passes requests under
// /console/tour-api/ to tour with their full path. tour may be nil. The page may
// also connect to the origin that tokenOrigin returns, unless the origin is empty.
func Handler(tour http.Handler, tokenOrigin func() string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy",
			strings.Replace(securityPolicy, ownOrigin, strings.TrimSpace(ownOrigin+" "+tokenOrigin()), 1))
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "same-origin")
		header.Set("Cache-Control", "no-cache")
		switch {
		case tour != nil && strings.HasPrefix(r.URL.Path, root+"tour-api/"):
			tour.ServeHTTP(w, r)
		case r.Method != http.MethodGet && r.Method != http.MethodHead:
			header.Set("Allow", "GET, HEAD")
			http.Error(w, "The console's files accept GET and HEAD. The API is under /v1/.", http.StatusMethodNotAllowed)
		case r.URL.Path+"/" == root:
			http.Redirect(w, r, root, http.StatusFound)
		default:
			serveAsset(w, r)
		}
	})
}

func serveAsset(w http.ResponseWriter, r *http.Request) {
	all, err := assets()
	if err != nil {
		http.Error(w, "Read the console's files: "+err.Error(), http.StatusInternalServerError)
		return
	}
	file := all[r.URL.Path]
	if file == nil {
		http.Error(w, "No such file. The console is at "+root, http.StatusNotFound)
		return
	}
	header := w.Header()
	body, variant := file.plain, ""
	if acceptsGzip(r) {
		body, variant = file.compressed, "-gzip"
		header.Set("Content-Encoding", "gzip")
	}
	header.Set("Content-Type", file.mediaType)
	header.Set("ETag", fmt.Sprintf(`"%x%s"`, file.hash[:12], variant))
	header.Set("Vary", "Accept-Encoding")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

func acceptsGzip(r *http.Request) bool {
	for item := range strings.SplitSeq(strings.ToLower(r.Header.Get("Accept-Encoding")), ",") {
		coding, weight, weighted := strings.Cut(strings.ReplaceAll(item, " ", ""), ";q=")
		if coding == "gzip" {
			q, _ := strconv.ParseFloat(weight, 64)
			return !weighted || q > 0
		}
	}
	return false
}
