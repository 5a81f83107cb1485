package identity

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/access"
)

// This file reads a person's name and teams from the claims of an OpenID Connect ID token. A team is a group at
// the provider, which access rules can name.

const (
	maxTeams = 200
	// addClaim is the remedy for a missing claim.
	addClaim = "have the provider put it into the ID token, not only into UserInfo " +
		`(Keycloak: the mapper's "Add to ID token"; Okta: "Include in token type"; oidc-provider: conformIdTokenClaims: false)`
)

// claimAt returns a claim by its name or by a path such as realm_access.roles, or nil.
// A name may have dots too, as in https://example.com/groups, and then takes precedence.
//
// Claims come only from the ID token, never from the provider's UserInfo endpoint. To call that endpoint, a node would
// need the person's access token, which other services may accept too. A node also couldn't verify a new ID token while
// the provider is down.
func claimAt(claims map[string]any, path string) any {
	if value := claims[path]; value != nil {
		return value
	}
	for i := range len(path) {
		if path[i] != '.' {
			continue
		}
		if inner, ok := claims[path[:i]].(map[string]any); ok {
			if value := claimAt(inner, path[i+1:]); value != nil {
				return value
			}
		}
	}
	return nil
}

// personName returns the caller's name from a claim of an ID token. The claim email must be verified.
func personName(claims map[string]any, claim string) (string, *Error) {
	value := claimAt(claims, claim)
	if value == nil {
		return "", fail(Name, "the ID token lacks the claim %s; %s, or change scopes or nameClaim", claim, addClaim)
	}
	name, _ := value.(string)
	if name == "" {
		return "", fail(Name, "the ID token has no text in the claim %s; correct it at the provider, or change nameClaim", claim)
	}
	if err := access.CheckSubject(access.PersonPrefix + name); err != nil {
		return "", fail(Name, "%v; correct the claim %s at the provider, or change nameClaim", err, claim)
	}
	switch verified := claims["email_verified"]; {
	case claim != "email", verified == true, verified == "true": // Some providers send a string.
		return access.PersonPrefix + name, nil
	case verified == nil:
		return "", fail(UnverifiedEmail, "the ID token lacks the claim email_verified; %s, or change nameClaim", addClaim)
	}
	return "", fail(UnverifiedEmail, "the provider hasn't verified the address %s; verify it there, or change nameClaim", name)
}

// teamsOf returns the groups in a claim as teams. It omits groups that no rule can name. That is safe, because
// rules can only grant permissions.
func teamsOf(claims map[string]any, claim string) (access.Teams, *Error) {
	sources, _ := claims["_claim_names"].(map[string]any)
	value := claimAt(claims, claim)
	list, isList := value.([]any)
	// For a person with many groups, a provider may omit the list and only point to it, with _claim_names or hasgroups.
	pointsElsewhere := sources[claim] != nil || (claim == "groups" && claims["hasgroups"] != nil)
	switch {
	case value == nil && pointsElsewhere:
		return access.Teams{}, fail(Groups, "the ID token names a source instead of listing the claim %s; filter the groups at the provider", claim)
	case len(list) > maxTeams:
		return access.Teams{}, fail(Groups, "the ID token lists %d groups and the limit is %d; filter the groups at the provider",
			len(list), maxTeams)
	case !isList && value != nil:
		list = []any{value}
	}
	names := make([]string, len(list))
	for i, item := range list {
		var ok bool
		if names[i], ok = item.(string); !ok {
			return access.Teams{}, fail(Groups, "the claim %s is not a list of strings; correct it at the provider, or change groupsClaim, which may be a path such as realm_access.roles", claim)
		}
	}
	return access.NewTeams(names...), nil
}

// Warning says why a person has no teams, or returns "". A missing groups claim isn't an error, because some
// providers omit it for a person who is in no group.
func Warning(caller access.Caller) string {
	if caller.MissingClaim == "" {
		return ""
	}
	return fmt.Sprintf("your ID token lacks the claim %s; if you should be in a team, an admin can %s, or change scopes or groupsClaim",
		caller.MissingClaim, addClaim)
}
