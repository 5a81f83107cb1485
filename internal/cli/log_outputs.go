package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file holds the two outputs to which log --follow can pass each revision: the shell command in --exec, and
// a Slack or Mattermost webhook. The caller retries after an error.

const (
	webhookURLBytesMax = 8 << 10
	// chatRunesMax keeps a message within the limits of Slack and Mattermost, also when every character is escaped.
	chatRunesMax  = 2500
	labelBytesMax = 200
	// errorBodyBytesMax limits how much of a webhook's error response is read.
	errorBodyBytesMax = 64 << 10
	// errorBodyRunesMax limits how much of that response is quoted.
	errorBodyRunesMax = 300
	// secretBytesMin is the length from which a part of a webhook's path may be its secret.
	secretBytesMin = 8
	// retryAfterMax limits the delay that a receiver can request with Retry-After.
	retryAfterMax = time.Hour
)

// execEvent runs the --exec command for a revision. Text from the store never becomes part of the command line,
// so it can't inject shell code.
func execEvent(ctx context.Context, env *command.Env, line, cluster string, r client.Activity) error {
	event, _ := json.Marshal(r) // It came from JSON.
	kinds := "keys"
	if r.Event != nil {
		kinds = strings.Join(r.Event.Kinds, ",")
	}
	cmd := command.ShellCommand(ctx, line)
	cmd.Env = append(os.Environ(), "CONCLAVE_EVENT_CLUSTER="+cluster, "CONCLAVE_EVENT_KINDS="+kinds,
		fmt.Sprint("CONCLAVE_EVENT_REVISION=", r.Revision))
	cmd.Stdin = bytes.NewReader(append(event, '\n'))
	cmd.Stdout = env.RawErr
	cmd.Stderr = env.RawErr
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	// Only the exit status counts. Run also fails if a background child keeps the output open beyond WaitDelay.
	if cmd.ProcessState == nil || !cmd.ProcessState.Success() {
		return errors.Join(ctx.Err(), err)
	}
	return nil
}

// readWebhook returns the URL in a file. The URL is a secret, so no error quotes it.
func readWebhook(file string) (string, error) {
	text, err := bounded.ReadFile(file, webhookURLBytesMax)
	if err != nil {
		if strings.Contains(file, ":/") {
			err = errors.New("expected the name of a file that holds the URL")
		}
		return "", fmt.Errorf("--webhook-file: %w", err)
	}
	target, err := url.Parse(command.Trim(string(text)))
	if err != nil || target.Host == "" || (target.Scheme != "https" && target.Scheme != "http") {
		return "", fmt.Errorf("--webhook-file %s: expected one URL that starts with https:// or http://", file)
	}
	return target.String(), nil
}

// postEvent sends a revision to a webhook. It reads the file each time, so the URL may change. It follows no redirect.
func postEvent(ctx context.Context, file, cluster string, r client.Activity) error {
	target, err := readWebhook(file)
	if err != nil {
		return err
	}
	lines := describeActivity(r)
	lines[0] += "  (cluster " + cluster + ")"
	// A string always encodes.
	body, _ := json.Marshal(map[string]string{"text": escapeForChat(strings.Join(lines, "\n"))})
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is invalid")
	}
	request.Header.Set("Content-Type", "application/json")
	user := request.URL.User
	if user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}
	reply, err := http.DefaultTransport.RoundTrip(request) // Unlike http.Client, it keeps the URL out of errors.
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	// The body is only used in the error message.
	replyBody, _ := io.ReadAll(io.LimitReader(reply.Body, errorBodyBytesMax))
	// Any 2xx status is a success.
	if reply.StatusCode/100 == 2 {
		return nil
	}
	return &webhookError{
		status:     reply.StatusCode,
		reason:     quoteErrorBody(string(replyBody), request),
		retryAfter: retryAfter(reply.Header.Get("Retry-After"), time.Now()),
	}
}

// webhookError is an error response from a webhook's receiver.
type webhookError struct {
	status int
	reason string
	// retryAfter is the delay that the receiver requested, or 0.
	retryAfter time.Duration
}

func (e *webhookError) Error() string {
	text := fmt.Sprintf("the receiver answered HTTP %d", e.status)
	switch {
	case e.status/100 == 3: // Don't quote the body of a redirect: it repeats the new URL, which is a secret too.
		return text + ", a redirect; put the final URL into --webhook-file"
	case e.reason != "":
		return text + ": " + e.reason
	}
	return text
}

// quoteErrorBody returns the start of a response body as one line. An error page may echo the request, so every
// part of the URL that could be a secret is redacted.
func quoteErrorBody(body string, request *http.Request) string {
	target := request.URL
	isSeparator := func(r rune) bool { return strings.ContainsRune("/&=", r) }
	secrets := strings.FieldsFunc(target.Path+"/"+target.EscapedPath()+"/"+target.RawQuery, isSeparator)
	for _, values := range target.Query() {
		secrets = append(secrets, values...)
	}
	secrets = slices.DeleteFunc(secrets, func(part string) bool { return len(part) < secretBytesMin })
	password, _ := target.User.Password()
	secrets = append(secrets, password, strings.TrimPrefix(request.Header.Get("Authorization"), "Basic "))
	// Longest first: a secret may contain another.
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	for _, secret := range secrets {
		if secret != "" {
			body = strings.ReplaceAll(body, secret, "***")
		}
	}
	line := []rune(strings.Join(strings.Fields(body), " "))
	if len(line) > errorBodyRunesMax {
		return string(line[:errorBodyRunesMax]) + "..."
	}
	return string(line)
}

// retryAfter reads the header Retry-After, which has seconds or a date. It returns 0 for anything else.
func retryAfter(header string, now time.Time) time.Duration {
	seconds, err := strconv.ParseUint(header, 10, 32)
	if err == nil {
		return min(time.Duration(seconds)*time.Second, retryAfterMax)
	}
	date, err := http.ParseTime(header)
	if err != nil {
		return 0
	}
	return min(max(date.Sub(now).Round(time.Second), 0), retryAfterMax)
}

// escapeForChat truncates text, and keeps it from mentioning users or forming links in a chat. It escapes
// Slack's markup, and puts a zero-width space after the punctuation of mentions, addresses and Markdown links.
func escapeForChat(text string) string {
	var out strings.Builder
	runes := []rune(text)
	if len(runes) > chatRunesMax {
		runes = append(runes[:chatRunesMax], '…')
	}
	for i, r := range runes {
		out.WriteRune(r)
		if i+1 < len(runes) && mayFormLink(r, runes[i+1]) {
			out.WriteRune('\u200b')
		}
	}
	return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(out.String())
}

// mayFormLink reports whether a chat could read two adjacent characters as part of a mention or link.
func mayFormLink(r, next rune) bool {
	if unicode.IsSpace(next) {
		return false
	}
	if strings.ContainsRune(".:。", r) {
		return !unicode.IsDigit(next) // "example.com", but not "1.5" or "10:30"
	}
	return strings.ContainsRune("@#~]<&", r) // as in "@here"
}
