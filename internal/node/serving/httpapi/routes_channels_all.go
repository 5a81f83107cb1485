package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/config"
)

// allChannelsParameters are the query parameters of /v1/channels.
var allChannelsParameters = append([]string{"namespace", "channel", "prefix", "limit", "cursor"}, readParameters...)

// channelSummaryBody is a channel with its condition. client.ChannelSummary documents the fields.
type channelSummaryBody struct {
	Namespace string `json:"namespace"`
	channelBody
	PendingKeys   int                  `json:"pendingKeys"`
	PendingLayers bool                 `json:"pendingLayers,omitempty"`
	Readers       *readertable.Summary `json:"readers,omitempty"`
}

// listAllChannels serves GET and HEAD of /v1/channels.
func (h *Handler) listAllChannels(w http.ResponseWriter, r *http.Request, to target) error {
	query, err := readChannelQuery(to.query)
	if err != nil {
		return err
	}
	readOpts, err := readOptions(to.query)
	if err != nil {
		return err
	}
	page, meta, err := to.call.Channels(r.Context(), query, readOpts)
	if err != nil {
		return fmt.Errorf("list the channels: %w", err)
	}

	out := newJSONWriter(w, meta, jsonMediaType)
	out.text(fmt.Sprintf(`{"revision":%d`, page.View.Revision))
	out.array("channels", len(page.Channels), func(i int) {
		summary := &page.Channels[i]
		out.value(channelSummaryBody{
			Namespace:     summary.Namespace,
			channelBody:   describeChannel(page.View, summary.Namespace, summary.Channel),
			PendingKeys:   summary.PendingKeys,
			PendingLayers: summary.PendingLayers,
			Readers:       summary.Readers,
		})
	})
	if page.More {
		// The cursor is the page's last channel, so it reveals none that the caller may not see.
		last := page.Channels[len(page.Channels)-1]
		out.next(last.Namespace + "/" + last.Channel.Name)
	}
	out.text("}")
	out.end()
	return nil
}

// readChannelQuery parses the filters and paging parameters of /v1/channels.
func readChannelQuery(query url.Values) (gate.ChannelQuery, error) {
	q := gate.ChannelQuery{Namespace: query.Get("namespace"), Name: query.Get("channel"), Prefix: query.Get("prefix")}
	if query.Has("namespace") {
		if err := config.CheckNamespace(q.Namespace); err != nil {
			return q, err
		}
	}
	if query.Has("channel") {
		if err := config.CheckChannelName(q.Name); err != nil {
			return q, err
		}
	}
	if err := config.CheckPrefix(q.Prefix); err != nil {
		return q, err
	}
	limit, err := readLimit(query)
	if err != nil {
		return q, err
	}
	q.Limit = cmp.Or(limit, config.DefaultListLimit)
	if q.Limit < 1 || q.Limit > config.MaxListLimit {
		return q, errBadLimit(q.Limit)
	}

	cursor := query.Get("cursor")
	q.AfterNamespace, q.AfterName, _ = strings.Cut(cursor, "/")
	isValid := config.CheckNamespace(q.AfterNamespace) == nil && config.CheckChannelName(q.AfterName) == nil
	if cursor != "" && !isValid {
		return q, &config.InvalidError{
			What:   "cursor",
			Reason: fmt.Sprintf("%.80q is not a cursor; pass next from the previous page unchanged", cursor),
		}
	}
	return q, nil
}
