package tour

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
)

// Handler serves these routes below /console/tour-api/:
//
//	GET scenes                   the table of contents
//	GET scenes/N                 the moments of scene N
//	GET play?do=ACTION&seen=N    the moments of a visitor's actions; do repeats
//
// play answers only if interactive is set, and only on loopback.
func Handler(interactive bool) http.Handler {
	const get = "GET /console/tour-api/"
	mayPlay := func(r *http.Request) bool {
		peer, err := netip.ParseAddrPort(r.RemoteAddr)
		return interactive && err == nil && peer.Addr().IsLoopback()
	}
	mux := http.NewServeMux()
	mux.HandleFunc(get+"scenes", func(w http.ResponseWriter, r *http.Request) {
		writeJSON(w, map[string]any{"chapters": chapters, "playground": mayPlay(r), "maxActions": maxActions})
	})
	for i, c := range chapters {
		// A scene is recorded and encoded once, so anonymous requests cost no more than a file.
		load := sync.OnceValues(func() ([]byte, error) {
			s, err := c.load()
			if err != nil {
				return nil, err
			}
			return json.Marshal(s)
		})
		mux.HandleFunc(fmt.Sprint(get, "scenes/", i+1), func(w http.ResponseWriter, _ *http.Request) {
			body, err := load()
			write(w, body, err)
		})
	}
	mux.HandleFunc(get+"play", func(w http.ResponseWriter, r *http.Request) {
		if !mayPlay(r) {
			http.Error(w, "the playground runs only on loopback; start it with: node dev", http.StatusNotFound)
			return
		}
		servePlay(w, r)
	})
	return mux
}

func servePlay(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	seen, err := strconv.Atoi(cmp.Or(query.Get("seen"), "0"))
	if err != nil || seen < 0 || seen > len(query["do"]) {
		http.Error(w, "seen: use a number from 0 to the number of actions", http.StatusBadRequest)
		return
	}
	s, err := play(query["do"], seen)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	writeJSON(w, s)
}

func writeJSON(w http.ResponseWriter, v any) {
	body, err := json.Marshal(v)
	write(w, body, err)
}

func write(w http.ResponseWriter, body []byte, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-cache")
	_, _ = w.Write(body) // An error means that the client has left.
}
