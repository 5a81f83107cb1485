// Command web is a server that reads only variables, and drains on SIGTERM. MODE is:
//
//	crash    exits at its start
//	unready  never gets ready
//	late     exits after 30 s
//	errors   is ready, and answers 500
//	outside  exits at its start, except in a trial pod
//
// It also exits if NEEDS names an empty variable. "web load" is its client instead: it sends ten
// requests a second to the Service web for up to 30 minutes, and serves the counts of their results.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

func main() {
	if len(os.Args) > 1 {
		go load()
	} else {
		serve()
	}
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func serve() {
	mode, needs := os.Getenv("MODE"), os.Getenv("NEEDS")
	host, _ := os.Hostname()
	if mode == "crash" || mode == "outside" && !strings.Contains(host, "-trial-") || needs != "" && os.Getenv(needs) == "" {
		os.Exit(3)
	}
	if mode == "late" {
		time.AfterFunc(30*time.Second, func() { os.Exit(4) })
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	go func() {
		<-stop
		time.Sleep(10 * time.Second)
		os.Exit(0)
	}()
	var failed atomic.Int64
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		if mode == "errors" {
			failed.Add(1)
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, mode, " ", host)
	})
	http.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) {
		if mode == "unready" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	http.HandleFunc("/metrics", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintln(w, "errors_total", failed.Load())
	})
}

// load opens a connection for each request, so that the Service spreads them.
func load() {
	var mu sync.Mutex
	counts := map[string]int{}
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		_ = json.NewEncoder(w).Encode(counts)
	})
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for range 18_000 {
		time.Sleep(100 * time.Millisecond)
		result := "no answer"
		if reply, err := client.Get("http://" + os.Getenv("WEB_SERVICE_HOST") + ":8080/"); err == nil {
			body, _ := io.ReadAll(reply.Body)
			_ = reply.Body.Close()
			result = fmt.Sprint(reply.StatusCode, " ", string(body))
		}
		mu.Lock()
		counts[result]++
		mu.Unlock()
	}
}
