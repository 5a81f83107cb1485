package exchange

import (
	"encoding/json"
	"fmt"
	"strings"
)

// readConsul reads the output of `consul kv export` or GET /v1/kv/?recurse.
func (s *Source) readConsul(text []byte, name string) error {
	return eachRecord(text, name, func(record []byte, at string) error {
		var entry struct {
			Key   string          `json:"key"`
			Flags uint64          `json:"flags"`
			Value json.RawMessage `json:"value"`
		}
		if err := json.Unmarshal(record, &entry); err != nil {
			return fmt.Errorf("%s: %w; want the output of consul kv export", at, RedactJSONError(err))
		}
		var value []byte
		if json.Unmarshal(entry.Value, &value) != nil {
			return fmt.Errorf(`%s: key %q needs a "value" in base64, as consul kv export writes it`, at, shorten(entry.Key))
		}
		if entry.Flags != 0 {
			s.note("dropped Consul's flags", entry.Key)
		}
		return s.addForeign(entry.Key, value, at)
	})
}

// etcdRange is etcd's response to a get. Its HTTP gateway quotes the numbers.
type etcdRange struct {
	Header map[string]present `json:"header"`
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
	return eachRecord(text, name, func(record []byte, at string) error {
		const want = "want the output of etcdctl get -w json, or --format nested for another document"
		var response etcdRange
		if err := json.Unmarshal(record, &response); err != nil {
			return fmt.Errorf("%s: %w; %s", at, RedactJSONError(err), want)
		}
		if !isEtcdHeader(response.Header) && response.KVs == nil {
			return fmt.Errorf(`%s: field "kvs" is missing; %s`, at, want)
		}
		if response.More || response.KVs == nil && nonzero(response.Count) {
			return fmt.Errorf("%s: the listing is incomplete; run etcdctl get without --limit and --count-only", at)
		}
		keysOnly := len(response.KVs) > 0
		for n, kv := range response.KVs {
			keysOnly = keysOnly && kv.Value == nil
			if nonzero(kv.Lease) {
				s.note("dropped etcd's lease, so the key won't expire", string(kv.Key))
			}
			if err := s.addForeign(string(kv.Key), kv.Value, fmt.Sprintf("%s, entry %d", at, n+1)); err != nil {
				return err
			}
		}
		if keysOnly && s.detected { // etcd omits empty values too
			return fmt.Errorf("%s: no key has a value; run etcdctl get without --keys-only, or add --format etcd to import empty values", at)
		}
		return nil
	})
}

// isEtcdHeader reports whether a header can be etcd's, which omits fields that are zero.
func isEtcdHeader(has map[string]present) bool {
	return has != nil && len(has) == 0 || bool(has["revision"] || has["cluster_id"] || has["member_id"] || has["raft_term"])
}

func nonzero(n json.Number) bool { return n != "" && n != "0" }

// addForeign adds a key from a store that allows a slash at either end.
func (s *Source) addForeign(key string, value []byte, at string) error {
	if s.skipFolderMarker(key, value) {
		return nil
	}
	if strings.HasPrefix(key, "/") {
		s.note("removed the leading slash", key)
	}
	return s.add(Item{Key: strings.TrimPrefix(key, "/"), Value: value, Origin: at})
}

// skipFolderMarker notes and reports an empty key such as "app/", which Consul's UI creates for each folder.
func (s *Source) skipFolderMarker(key string, value []byte) bool {
	marker := strings.HasSuffix(key, "/") && len(value) == 0
	if marker {
		s.note("skipped a folder marker", key)
	}
	return marker
}
