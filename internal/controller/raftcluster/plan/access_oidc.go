package plan

import (
	"fmt"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file passes spec.access.oidc, the provider at which people sign in, to the members. It travels in the
// identity file, together with the signing keys of ServiceAccount tokens. A keyring holds that file's issuers,
// keys and last stored provider.

// wantedProvider converts spec.access.oidc for the identity file, and describes any problem with it.
//
// A node refuses the whole file if the provider is invalid, and would then miss new signing keys too. So an
// invalid provider is returned as nil. If only its CA bundle is unusable, and the same issuer was stored before,
// the provider keeps the stored bundle, and both results are set.
func wantedProvider(o *Observed, ring keyring) (provider *admin.OIDC, problem string) {
	spec := accessSpec(o).OIDC
	if spec == nil {
		return nil, ""
	}
	provider = &admin.OIDC{
		Issuer: spec.Issuer, ClientID: spec.ClientID, Scopes: spec.Scopes, NameClaim: spec.NameClaim,
		GroupsClaim: spec.GroupsClaim, CA: o.Issuer.ProviderCA,
	}
	if err := provider.Check(); err != nil {
		return nil, "spec.access.oidc." + err.Error()
	}
	if slices.ContainsFunc(ring.issuers, func(issuer admin.Issuer) bool { return issuer.Name == spec.Issuer }) {
		return nil, "spec.access.oidc.issuer is the issuer of ServiceAccount tokens; name the provider at which people sign in"
	}
	if o.Issuer.CAProblem == "" {
		return provider, ""
	}
	problem = fmt.Sprintf("ConfigMap %s of spec.access.oidc.caConfigMap is unusable: %s",
		spec.CAConfigMap, o.Issuer.CAProblem)
	if last := ring.provider; last != nil && last.Issuer == spec.Issuer {
		provider.CA = last.CA
		return provider, problem + ". Members keep the last CAs"
	}
	return nil, problem
}

// lacksProvider reports whether a member has other sign-in settings than provider, which may be nil.
func lacksProvider(member *admin.Status, provider *admin.OIDC) bool {
	if loaded := member.Access.SignIn; loaded != nil {
		return provider == nil || loaded.Digest != provider.Digest()
	}
	return provider != nil
}

// signInProblem returns why sign-in differs from the spec on some member, or the zero value.
func signInProblem(o *Observed, ring keyring, members []*admin.Status) explanation {
	provider, problem := wantedProvider(o, ring)
	if problem != "" {
		return explanation{Reason: v1.ReasonSignInUnavailable, Message: problem}
	}
	for _, member := range members {
		switch loaded := member.Access.SignIn; {
		case lacksProvider(member, provider):
			return explainf(v1.ReasonKeysPending, "%s hasn't loaded the current spec.access.oidc from Secret %s",
				member.Name, resources.IdentitySecretName(o.Cluster.Name))
		case provider == nil: // Sign-in is off, and the member agrees.
		case loaded.Error != "":
			return explainf(v1.ReasonSignInUnavailable, "%s can't fetch the provider's signing keys, and holds %d. Check spec.access.oidc, and that the pod may reach the issuer: %s",
				member.Name, loaded.Keys, loaded.Error)
		case loaded.Keys == 0:
			return explainf(v1.ReasonKeysPending, "%s is fetching the signing keys of %s", member.Name, provider.Issuer)
		}
	}
	return explanation{}
}
