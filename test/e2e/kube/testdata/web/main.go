// Command web is a server that reads only variables, and drains on SIGTERM. MODE is:
//
//	crash    exits at its start
//	unready  never gets ready
//	late     exits after 30 s
//	latent   exits after 4 minutes
//	errors   is ready, and answers 500
//	outside  exits at its start, except in a trial pod
//	login    answers 500 unless the server at DATABASE accepts PASSWORD
//	probed   does the same, and then also fails its readiness probe
//
// It also exits if NEEDS names an empty variable. With arguments, it has another role:
//
//	load TIMEOUT       sends ten requests a second to the Service web for 30 minutes, and serves the counts of their results
//	database PASSWORD  accepts that password, until /rotate/NEW replaces it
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
	switch {
	case len(os.Args) == 1:
		serve()
	case os.Args[1] == "database":
		serveDatabase(os.Args[2])
	default:
		timeout, err := time.ParseDuration(os.Args[2])
		if err != nil {
			log.Fatal(err)
		}
		go load(timeout)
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
	if mode == "latent" {
		time.AfterFunc(4*time.Minute, func() { os.Exit(4) })
	}
	usesDatabase := mode == "login" || mode == "probed"
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	go func() {
		<-stop
		time.Sleep(10 * time.Second)
		os.Exit(0)
	}()
	var failed atomic.Int64
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		if mode == "errors" || usesDatabase && !canLogIn() {
			failed.Add(1)
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, mode, " ", host)
	})
	http.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) {
		if mode == "unready" || mode == "probed" && !canLogIn() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	http.HandleFunc("/metrics", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintln(w, "errors_total", failed.Load())
	})
}

func canLogIn() bool {
	client := http.Client{Timeout: 5 * time.Second}
	reply, err := client.Get("http://" + os.Getenv("DATABASE") + ":8080/login/" + os.Getenv("PASSWORD"))
	if err != nil {
		return false
	}
	_ = reply.Body.Close()
	return reply.StatusCode == http.StatusOK
}

func serveDatabase(first string) {
	var password atomic.Value
	password.Store(first)
	http.HandleFunc("/login/{password}", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("password") != password.Load() {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	http.HandleFunc("/rotate/{password}", func(w http.ResponseWriter, r *http.Request) {
		password.Store(r.PathValue("password"))
		fmt.Fprint(w, "rotated")
	})
}

// load opens a connection for each request, so that the Service spreads them.
// No request waits for another, or an outage would count as only a few failures.
func load(timeout time.Duration) {
	var mu sync.Mutex
	counts := map[string]int{}
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		_ = json.NewEncoder(w).Encode(counts)
	})
	client := &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	ticks := time.Tick(100 * time.Millisecond)
	for range 18_000 {
		<-ticks
		go func() {
			result := request(client)
			mu.Lock()
			defer mu.Unlock()
			counts[result]++
		}()
	}
}

func request(client *http.Client) string {
	reply, err := client.Get("http://" + os.Getenv("WEB_SERVICE_HOST") + ":8080/")
	if err != nil {
		return "no answer"
	}
	body, _ := io.ReadAll(reply.Body)
	_ = reply.Body.Close()
	return fmt.Sprint(reply.StatusCode, " ", string(body))
}
