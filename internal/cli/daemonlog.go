package cli

import (
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// openDaemonLog returns the logger of a long-running command. From then on, a blocked or closed
// standard error doesn't stop the command. The caller must call flush before it returns.
func openDaemonLog(env *command.Env) (log *slog.Logger, flush func()) {
	stderr := env.Stderr
	queue := bounded.NewLogQueue(stderr)
	env.Stderr = queue
	log = slog.New(slog.NewTextHandler(queue, nil))
	queue.ReportDropsTo(log)
	// Catch SIGPIPE, so that a write to a closed pipe doesn't kill the process. Nothing reads the channel.
	// signal.Ignore won't do, because the agent's child processes would then ignore SIGPIPE too.
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE)
	return log, func() {
		queue.Flush()
		signal.Stop(brokenPipes)
		env.Stderr = stderr
	}
}
