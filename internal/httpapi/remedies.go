package httpapi

import (
	"errors"

	"github.com/conclave-dev/conclave/pkg/config"
)

// remedies says, for each error code, what the caller can do about it.
var remedies = map[string]string{
	"malformed":              "Correct the part that detail names; /openapi.json has the syntax.",
	"unsupported":            "Remove or change the parameter, header or body that detail names.",
	"invalid":                "Correct the name or field that detail names.",
	"unauthenticated":        "Send a valid token as Authorization: Bearer TOKEN.",
	"unknown_key":            "Retry. A new signing key reaches the nodes within minutes.",
	"forbidden":              "Ask an admin for a rule under /v1/access.",
	"cross_origin":           "Send the request from the same origin, or from outside a browser.",
	"no_such_endpoint":       "GET /openapi.json lists the endpoints.",
	"key_not_found":          "GET /v1/keys/{namespace} lists the keys.",
	"schema_not_found":       "GET /v1/schemas/{namespace} lists the schemas.",
	"settings_not_found":     "GET /v1/settings shows the store's settings, which apply.",
	"method_not_allowed":     "Use a method from the Allow header.",
	"render_conflict":        "Fix or rename the keys, or change prefix or format.",
	"not_patchable":          "Replace the value with PUT and Content-Type: application/json.",
	"feature_level":          "Raise featureLevel in /v1/settings when all members are upgraded and reachable. It can't be lowered.",
	"pruned":                 "Use oldestRevision or later. To keep more, raise the history limits in /v1/settings.",
	"revision_mismatch":      "Read again, then retry with the current ETag or revision.",
	"too_large":              "Split it into smaller values or requests.",
	"reply_too_large":        "Use a narrower prefix or fewer items.",
	"unsupported_encoding":   "Send the body uncompressed.",
	"unsupported_media_type": "Send the Content-Type that detail names.",
	"unknown_host":           "Use an IP address, or add the name to the node's --hosts.",
	"schema_violation":       "Fix the value, or change the schema under /v1/schemas.",
	"idempotency_key_reused": "Use a new Idempotency-Key for each distinct write.",
	"precondition_required":  "Send If-Match with the value's ETag, or * for any revision.",
	"idempotency_full":       "Retry later, omit Idempotency-Key, or lower idempotencyWindowMillis in /v1/settings.",
	"too_many_watchers":      "Use another member, or watch one prefix instead of many keys.",
	"internal":               "Find requestId in the node's log. Read before you repeat a write.",
	"no_leader":              "Retry, or read with consistency=local. Check that a majority of the members run.",
	"overloaded":             "Wait for Retry-After, and send fewer requests at once.",
	"stopping":               "Retry at another member.",
	"parked":                 "Retry at another member.",
	"not_ready":              "Retry at another member.",
	"too_stale":              "Retry at another member, or raise max-staleness.",
	"schema_race":            "Retry. To attach a schema, pause writes under its prefix.",
	"outcome_unknown":        "Retry with the same Idempotency-Key. Without one, read before you write again.",
	"revision_not_reached":   "Retry later, or use a revision up to Conclave-Revision.",
	"not_caught_up":          "Retry at another member, or read with consistency=local.",
	"disk_full":              "Lower historyBytes in /v1/settings and delete keys, or enlarge the volumes.",
	"memory_full":            "Lower historyBytes in /v1/settings and delete keys, or raise the members' memory limit.",
	"too_many":               "DELETE unused ones under /v1/schemas or /v1/settings.",
	"quota_exceeded":         "Delete keys, or raise quotaBytes in /v1/settings or /v1/settings/{namespace}.",
}

// addRemedy appends the code's remedy to the detail. It is not a field of its own,
// because clients generated from the OpenAPI document may refuse unknown fields.
func (p *problem) addRemedy(k *kind, err error) {
	if p.Cause != "" && p.Cause != causeMissing {
		return // Each cause names its own remedy.
	}
	switch k {
	case errMalformed, errUnsupported, kindInvalid, errMediaType, kindLevel, kindDiskFull, kindMemoryFull:
	// These details name a more specific remedy.
	case kindInternal:
		// The cause goes only to the log.
		p.Detail = remedies[k.code]
	default:
		if weak := (*weakTagError)(nil); !errors.As(err, &weak) && !errors.Is(err, config.ErrAccessFull) {
			p.Detail += ". " + remedies[k.code]
		}
	}
}
