package exchange

import (
	"encoding/json"
	"fmt"
	"strings"
)

// readConsul reads the output of `consul kv export` or GET /v1/kv/?recurse.
func (s *Source) readConsul(text []byte, name string) error {
	return eachRecord(text, name, func(record []byte, origin string) error {
		var entry struct {
			Key   string          `json:"key"`
			Flags uint64          `json:"flags"`
			Value json.RawMessage `json:"value"`
		}
		if err := json.Unmarshal(record, &entry); err != nil {
			return fmt.Errorf("%s: %w; want the output of consul kv export", origin, RedactJSONError(err))
		}
		var value []byte
		if json.Unmarshal(entry.Value, &value) != nil {
			return fmt.Errorf(`%s: key %q needs a "value" in base64, as consul kv export writes it`, origin, shorten(entry.Key))
		}
		if entry.Flags != 0 {
			s.note("dropped Consul's flags", entry.Key)
		}
		return s.addStoreKey(entry.Key, value, origin)
	})
}

// etcdRange is etcd's response to a get. Its HTTP gateway quotes the numbers.
type etcdRange struct {
	Header map[string]fieldPresent `json:"header"`
	KVs    []struct {
		Key   []byte      `json:"key"`
		Value []byte      `json:"value"`
		Lease json.Number `json:"lease"`
	} `json:"kvs"`
	More  bool        `json:"more"`
	Count json.Number `json:"count"`
}

// readEtcd reads the output of `etcdctl get -w json`.
func (s *Source) readEtcd(text []byte, name string) error {
	return eachRecord(text, name, func(record []byte, origin string) error {
		const want = "want the output of etcdctl get -w json, or --format nested for another document"
		var response etcdRange
		if err := json.Unmarshal(record, &response); err != nil {
			return fmt.Errorf("%s: %w; %s", origin, RedactJSONError(err), want)
		}
		if !isEtcdHeader(response.Header) && response.KVs == nil {
			return fmt.Errorf(`%s: field "kvs" is missing; %s`, origin, want)
		}
		if response.More || (response.KVs == nil && nonzero(response.Count)) {
			return fmt.Errorf("%s: the listing is incomplete; run etcdctl get without --limit and --count-only", origin)
		}
		keysOnly := len(response.KVs) > 0
		for n, kv := range response.KVs {
			keysOnly = keysOnly && kv.Value == nil
			if nonzero(kv.Lease) {
				s.note("dropped etcd's lease, so the key won't expire", string(kv.Key))
			}
			if err := s.addStoreKey(string(kv.Key), kv.Value, fmt.Sprintf("%s, entry %d", origin, n+1)); err != nil {
				return err
			}
		}
		// etcd omits empty values, so a listing made with --keys-only looks like a listing whose values are all empty.
		// Importing it by mistake would empty the keys. Accept it only if the user named the format, rather than
		// having it detected.
		if keysOnly && s.formatDetected {
			return fmt.Errorf("%s: no key has a value; run etcdctl get without --keys-only, or add --format etcd to import empty values", origin)
		}
		return nil
	})
}

// isEtcdHeader reports whether a header can be etcd's. etcd omits fields that are zero, so an empty header
// counts too, but a missing one doesn't.
func isEtcdHeader(has map[string]fieldPresent) bool {
	return (has != nil && len(has) == 0) ||
		bool(has["revision"] || has["cluster_id"] || has["member_id"] || has["raft_term"])
}

func nonzero(n json.Number) bool { return n != "" && n != "0" }

// addStoreKey adds a key from Consul or etcd, which allow a slash at either end. It removes a leading slash, and
// skips folder markers.
func (s *Source) addStoreKey(key string, value []byte, origin string) error {
	if s.skipFolderMarker(key, value) {
		return nil
	}
	if strings.HasPrefix(key, "/") {
		s.note("removed the leading slash", key)
	}
	return s.add(Item{Key: strings.TrimPrefix(key, "/"), Value: value, Origin: origin})
}

// skipFolderMarker reports whether a key is a folder marker, and if so adds a Note. Consul's UI creates such a
// key, like "app/" with an empty value, for each folder.
func (s *Source) skipFolderMarker(key string, value []byte) bool {
	marker := strings.HasSuffix(key, "/") && len(value) == 0
	if marker {
		s.note("skipped a folder marker", key)
	}
	return marker
}
