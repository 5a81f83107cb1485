// Command app is the application of the rollout tests. It prints its configuration, which
// is $GREETING and each content of /config/app.yaml, and obeys words in it:
//
//	crash    it exits with status 1 at its start
//	unready  /healthz fails
//	broken   errors_total rises
//
// It also exits at its start if $NEEDS names an empty variable. After SIGTERM, /healthz
// fails, and it exits after the duration in $DRAIN. It listens on port 8080.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

func configuration() string {
	content, _ := os.ReadFile("/config/app.yaml") // A pod may have only variables.
	if greeting := os.Getenv("GREETING"); greeting != "" {
		return string(content) + greeting + "\n"
	}
	return string(content)
}

func main() {
	old := configuration()
	if fmt.Print(old); strings.Contains(old, "crash") {
		log.Fatal("the configuration says crash")
	}
	if name := os.Getenv("NEEDS"); name != "" && os.Getenv(name) == "" {
		log.Fatal("a variable that NEEDS names is missing")
	}
	var failed atomic.Int64
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			if content := configuration(); content != old {
				old = content
				fmt.Print(old)
			}
			if strings.Contains(old, "broken") {
				failed.Add(1)
			}
		}
	}()
	var draining atomic.Bool
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	go func() {
		<-stop
		draining.Store(true)
		drain, _ := time.ParseDuration(os.Getenv("DRAIN"))
		time.Sleep(drain)
		os.Exit(0)
	}()
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		if r.URL.Path == "/healthz" && (draining.Load() || strings.Contains(configuration(), "unready")) {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintln(w, "errors_total", failed.Load())
	})))
}
