package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/localproxy"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// consoleTokenLifetime is long, because the page can't renew a ServiceAccount token.
	consoleTokenLifetime = 8 * time.Hour
	// loginPageLifetime is how long a browser has to read the file with the token.
	loginPageLifetime = time.Minute
)

type consoleOptions struct {
	printOnly bool
	port      uint16
}

func consoleCommand(env *command.Env) *cobra.Command {
	var opts consoleOptions
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Open the web console in a browser",
		Long: `Open the web console in the browser from BROWSER, or the default one, logged in with your
token. The command runs a proxy on 127.0.0.1 until you interrupt it. The proxy verifies
TLS and fails over between members. After "conclave login", the page gets a secret that
the proxy replaces with your current ID token. The proxy adds no other credentials.

--print-url prints the address, including the token, and opens no browser. For a single
--endpoint without --ca or --port, it prints the node's own address and exits.`,
		Example: "  conclave console\n  conclave console --cluster cfg -n shop --print-url",
		RunE:    command.RunE(env, runConsole, &opts),
	}
	cmd.Flags().BoolVar(&opts.printOnly, "print-url", false, "print the address instead of opening a browser")
	cmd.Flags().Uint16Var(&opts.port, "port", 0, "local port of the proxy (default: a free one)")
	return cmd
}

// runConsole checks that the cluster accepts the token, if there is one. It then runs the proxy, or only prints
// the node's URL.
func runConsole(ctx context.Context, env *command.Env, opts *consoleOptions) error {
	if env.TLS.Certificate != "" {
		env.Warnf("the console doesn't use the client certificate; log in with a token")
	}
	env.TLS.Certificate = ""
	env.TLS.Key = ""
	env.Kube.TokenLifetime = consoleTokenLifetime
	probeCtx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	_, err = c.WhoAmI(probeCtx, "")
	cancel()
	pageWillPrompt := env.Login.Token == "" && errors.Is(err, client.CodeUnauthenticated)
	if err != nil && !pageWillPrompt {
		return err
	}
	// A browser can't fail over, use the tunnel or read --ca.
	needsProxy := len(env.Endpoints) != 1 || env.Kube.Tunnel != nil || env.TLS.CA != ""
	if opts.printOnly && opts.port == 0 && !needsProxy {
		return showURL(env, consoleURL(env.Endpoints[0], env.Login.Token))
	}
	return serveConsole(ctx, env, opts.port, opts.printOnly)
}

// consoleURL returns the console's URL. It puts the token in the fragment, which browsers never send to a
// server.
func consoleURL(base, token string) string {
	address := strings.TrimSuffix(base, "/") + "/console/"
	if token != "" {
		address += "#token=" + url.QueryEscape(token)
	}
	return address
}

func showURL(env *command.Env, address string) error {
	return env.ShowLine(map[string]string{"url": address}, address)
}

// serveConsole runs the proxy until ctx ends.
func serveConsole(ctx context.Context, env *command.Env, port uint16, printOnly bool) error {
	transport, err := env.Transport()
	if err != nil {
		return err
	}
	defer transport.CloseIdleConnections()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(port)})
	if err != nil {
		return fmt.Errorf("%w; choose another --port", err)
	}
	defer func() { _ = listener.Close() }()
	// After "conclave login", the page gets a random secret. sessionTransport replaces it with the current ID
	// token.
	token, upstream := env.Login.Token, http.RoundTripper(transport)
	if env.Login.SignedIn {
		token = rand.Text()
		upstream = &sessionTransport{login: &env.Login, secret: token, next: transport}
	}
	proxy := localproxy.New(listener.Addr().(*net.TCPAddr).Port, env.Endpoints, upstream)
	server := &http.Server{
		Handler:           withClusterName(env.ClusterName(), proxy),
		ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute,
	}
	defer func() { _ = server.Close() }()
	ended, browser := make(chan error, 1), make(chan error, 1)
	go func() { ended <- server.Serve(listener) }()
	base := "http://" + listener.Addr().String()
	fmt.Fprintf(env.Stderr, "Serving the console at %s/console/ until you press Ctrl-C.\n", base)
	if printOnly {
		if err := showURL(env, consoleURL(base, token)); err != nil {
			return err
		}
	} else {
		page, remove, err := loginPage(env, consoleURL(base, token))
		if err != nil {
			return err
		}
		defer remove()
		removal := time.AfterFunc(loginPageLifetime, remove)
		defer removal.Stop()
		fmt.Fprintln(env.Stderr, "If the browser doesn't show it, run this command with --print-url.")
		go func() { browser <- browserCommand(env, page).Run() }()
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-ended:
			return err
		case err := <-browser:
			if err != nil {
				env.Warnf("start the browser: %v; set BROWSER to use another", err)
			}
		}
	}
}

// withClusterName adds the cluster's name to each response. The page can't derive the name from its own address,
// which is always loopback.
func withClusterName(name string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Conclave-Cluster-Name", url.PathEscape(name))
		next.ServeHTTP(w, r)
	})
}

// loginPage returns the URL or file for the browser to open, and a function that removes the file. Other users
// can see a process's arguments, so a URL with a token goes into a private file that redirects to the URL.
func loginPage(env *command.Env, address string) (page string, remove func(), err error) {
	if env.Login.Token == "" {
		return address, func() {}, nil
	}
	dir, err := os.MkdirTemp("", "conclave-console-")
	if err != nil {
		return "", nil, err
	}
	page, remove = filepath.Join(dir, "login.html"), func() { _ = os.RemoveAll(dir) }
	text := `<!doctype html><title>Conclave</title><meta http-equiv="refresh" content="0;url=` +
		html.EscapeString(address) + `">`
	if err = os.WriteFile(page, []byte(text), 0o600); err != nil {
		remove()
	}
	return page, remove, err
}

// browserCommand returns the command that opens page in $BROWSER, or in the system's default browser.
func browserCommand(env *command.Env, page string) *exec.Cmd {
	words := []string{env.Getenv("BROWSER")}
	if _, err := exec.LookPath(words[0]); err != nil { // a command with arguments, not a path with spaces
		words = strings.Fields(words[0])
	}
	switch {
	case len(words) > 0:
		return exec.Command(words[0], append(words[1:], page)...)
	case runtime.GOOS == "darwin":
		return exec.Command("open", page)
	case runtime.GOOS == "windows":
		return exec.Command("rundll32", "url.dll,FileProtocolHandler", page)
	}
	return exec.Command("xdg-open", page)
}
