package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	webhookURLBytesMax = 8 << 10
	// chatRunesMax keeps a message within the limits of Slack and Mattermost, also when every character is escaped.
	chatRunesMax = 2500
)

// execEvent runs a command for a revision. No text of the store becomes part of the command line.
func execEvent(ctx context.Context, env *command.Env, line string, r client.Activity) error {
	event, _ := json.Marshal(r) // It came from JSON.
	kinds := "keys"
	if r.Event != nil {
		kinds = strings.Join(r.Event.Kinds, ",")
	}
	cmd := command.ShellCommand(ctx, line)
	cmd.Env = append(os.Environ(), "CONCLAVE_EVENT_KINDS="+kinds, fmt.Sprint("CONCLAVE_EVENT_REVISION=", r.Revision))
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(append(event, '\n')), env.RawErr, env.RawErr, time.Second
	if err := cmd.Run(); cmd.ProcessState == nil || !cmd.ProcessState.Success() {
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
	if err != nil || target.Host == "" || target.Scheme != "https" && target.Scheme != "http" {
		return "", fmt.Errorf("--webhook-file %s: expected one URL that starts with https:// or http://", file)
	}
	return target.String(), nil
}

// postEvent sends a revision to a webhook. It reads the file each time, so the URL may change. It follows no redirect.
func postEvent(ctx context.Context, file string, r client.Activity) error {
	target, err := readWebhook(file)
	if err != nil {
		return err
	}
	body, _ := json.Marshal(map[string]string{"text": chatText(strings.Join(describeActivity(r), "\n"))}) // A string always encodes.
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is invalid")
	}
	request.Header.Set("Content-Type", "application/json")
	reply, err := http.DefaultTransport.RoundTrip(request) // Unlike a client's, its errors don't quote the URL.
	if err != nil {
		return err
	}
	if _ = reply.Body.Close(); reply.StatusCode/100 != 2 {
		return fmt.Errorf("the receiver answered HTTP %d", reply.StatusCode)
	}
	return nil
}

// chatText keeps a text from mentioning anybody or forming a link. It escapes Slack's
// markup, and puts a zero-width space after the punctuation of mentions, addresses and Markdown links.
func chatText(text string) string {
	var out strings.Builder
	runes := []rune(text)
	if len(runes) > chatRunesMax {
		runes = append(runes[:chatRunesMax], '…')
	}
	for i, r := range runes {
		out.WriteRune(r)
		if i+1 < len(runes) && (strings.ContainsRune("@#~]<&", r) || strings.ContainsRune(".:。", r) && !unicode.IsDigit(runes[i+1])) && !unicode.IsSpace(runes[i+1]) {
			out.WriteRune('\u200b')
		}
	}
	return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(out.String())
}
