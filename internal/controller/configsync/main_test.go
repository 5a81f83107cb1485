package configsync_test

import (
	"fmt"
	"log/slog"
	"os"
	"testing"

	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
)

// operatorLog is the file with the debug log of all operators in this process.
var operatorLog string

func TestMain(m *testing.M) {
	input := os.Getenv(operatorVariable)
	if input == "" {
		os.Exit(runTests(m))
	}
	if err := runOperator(input); err != nil {
		fmt.Fprintln(os.Stderr, "operator:", err)
		os.Exit(1)
	}
}

// runTests sets the loggers once, before any test starts: klog's logger has no lock,
// and controller-runtime keeps the first that it gets.
func runTests(m *testing.M) int {
	log, err := os.CreateTemp("", "conclave-operator-*.log")
	if err != nil {
		fmt.Fprintln(os.Stderr, "create the operators' log:", err)
		return 1
	}
	defer func() {
		_ = log.Close()
		_ = os.Remove(log.Name())
	}()
	operatorLog = log.Name()

	errorsOnly := slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})
	everything := slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})
	klog.SetSlogLogger(slog.New(slog.NewMultiHandler(errorsOnly, everything)))
	ctrl.SetLogger(klog.Background())
	status := m.Run()
	if shared == nil {
		return status
	}
	if err := shared.env.Stop(); err != nil {
		fmt.Fprintln(os.Stderr, "stop the shared API server:", err)
		return 1
	}
	return status
}
