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

// Handler serves the data of the console's animated tour of Raft. A moment is one frame of an animation. The
// routes are below /console/tour-api/:
//
//	GET story                    the chapters, with their moments
//	GET scenes                   the list of scenes
//	GET scenes/N                 the moments of scene N
//	GET play?do=ACTION&seen=N    the moments of a visitor's actions; do repeats
//
// The last route responds only if interactive is set, and only on loopback.
func Handler(interactive bool) http.Handler {
	const get = "GET /console/tour-api/"
	mayPlay := func(r *http.Request) bool {
		peer, err := netip.ParseAddrPort(r.RemoteAddr)
		return interactive && err == nil && peer.Addr().IsLoopback()
	}
	mux := http.NewServeMux()
	mux.HandleFunc(get+"scenes", func(w http.ResponseWriter, r *http.Request) {
		writeJSON(w, map[string]any{"chapters": allScenes, "playground": mayPlay(r), "maxActions": maxActions})
	})
	mux.HandleFunc(get+"story", serveOnce(recordStory))
	for i, s := range allScenes {
		mux.HandleFunc(fmt.Sprint(get, "scenes/", i+1), serveOnce(s.load))
	}
	mux.HandleFunc(get+"play", func(w http.ResponseWriter, r *http.Request) {
		if !mayPlay(r) {
			http.Error(w, "the playground runs only on loopback; start it with: node dev", http.StatusNotFound)
			return
		}
		serveSession(w, r)
	})
	return mux
}

// serveOnce returns a handler that calls record on the first request, and serves the cached JSON from then on.
func serveOnce[T any](record func() (T, error)) http.HandlerFunc {
	load := sync.OnceValues(func() ([]byte, error) {
		recorded, err := record()
		if err != nil {
			return nil, err
		}
		return json.Marshal(recorded)
	})
	return func(w http.ResponseWriter, _ *http.Request) {
		body, err := load()
		write(w, body, err)
	}
}

// serveSession replays the actions in the query on a new simulated cluster, and responds with their moments.
func serveSession(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	seen, err := strconv.Atoi(cmp.Or(query.Get("seen"), "0"))
	if err != nil || seen < 0 || seen > len(query["do"]) {
		http.Error(w, "seen: use a number from 0 to the number of actions", http.StatusBadRequest)
		return
	}
	s, err := runSession(query["do"], seen)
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
