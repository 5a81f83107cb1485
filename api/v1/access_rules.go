package v1

import (
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// StoreNamespace declares the rules and limits of one store namespace. The operator
// enforces the fields that are set and leaves the others as they are.
type StoreNamespace struct {
	// name is the store namespace. List each name once.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`

	// quota limits the namespace's current keys and values, such as 8Mi. Lowering it
	// deletes nothing.
	// +optional
	Quota *resource.Quantity `json:"quota,omitempty"`

	// sensitive lists key prefixes that need a rule in every mode, and whose values
	// clients hide. It needs spec.access. The operator adds prefixes and never removes one.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=512
	Sensitive []string `json:"sensitive,omitempty"`

	// rules replace the namespace's access rules, and need spec.access.mode. An empty
	// list removes all rules. Removing the field leaves the rules in force.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	Rules *[]AccessRule `json:"rules,omitempty"`
}

// AccessRule gives every subject in who every permission in may on all of keys.
type AccessRule struct {
	// who lists subjects, such as serviceaccount:shop/web, serviceaccounts:shop,
	// team:platform or token:ci. The subject anonymous matches every caller.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=332
	// +kubebuilder:validation:items:Pattern=`^(anonymous|serviceaccount:[-a-z0-9]+/[-a-z0-9.]+|(serviceaccounts|configsets|configexports|configchannels):[-a-z0-9]+|(token|user|group|person):\S+|team:.+)$`
	Who []string `json:"who"`

	// may lists permissions: read, write, rollback, schemas, settings or access.
	// No permission implies another.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=6
	// +kubebuilder:validation:items:Enum=read;write;rollback;schemas;settings;access
	May []string `json:"may"`

	// keys lists keys and prefixes. An entry that is empty or ends in "/" is a prefix.
	// There are no wildcards.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=512
	// +kubebuilder:validation:items:Pattern=`^([^/*]+(/[^/*]+)*/?)?$`
	Keys []string `json:"keys"`
}

// AccessStatus describes the rules of spec.access.rules and spec.store.namespaces.
type AccessStatus struct {
	// managesStoreRules is true while spec.access.rules is set.
	// +optional
	ManagesStoreRules bool `json:"managesStoreRules,omitempty"`

	// managedNamespaces names the store namespaces whose rules the operator manages. If
	// the entry of such a namespace is dropped, the operator removes its rules.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8192
	ManagedNamespaces []string `json:"managedNamespaces,omitempty"`

	// unmanagedNamespaces names up to 20 store namespaces with rules that the spec
	// doesn't declare. A rebuild without a backup loses those rules.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=20
	UnmanagedNamespaces []string `json:"unmanagedNamespaces,omitempty"`

	// missingSubjects names up to 20 groups and tokens that a declared rule needs and the
	// store lacks. An expired token counts as missing.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=20
	MissingSubjects []string `json:"missingSubjects,omitempty"`

	// awaitsRules is true while the readers and ConfigSets of a new or restored cluster
	// wait for the declared rules.
	// +optional
	AwaitsRules bool `json:"awaitsRules,omitempty"`

	// firstAppliedTime is when the operator had first tried every declared entry.
	// +optional
	FirstAppliedTime *metav1.Time `json:"firstAppliedTime,omitempty"`
}

var (
	storeNamespaceName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`)
	ruleKey            = regexp.MustCompile(`^([^/*]+(/[^/*]+)*/?)?$`)
	ruleSubject        = regexp.MustCompile(`^(anonymous|serviceaccount:[-a-z0-9]+/[-a-z0-9.]+|` +
		`(serviceaccounts|configsets|configexports|configchannels):[-a-z0-9]+|(token|user|group|person):\S+|team:.+)$`)
)

// validateDeclaredAccess repeats only the schema's checks. The store makes all others, because an invalid spec
// would stop the other entries, and the renewal of certificates.
func (s *RaftClusterSpec) validateDeclaredAccess(spec *field.Path) field.ErrorList {
	var errs field.ErrorList
	hasRules := false
	if s.Access != nil {
		hasRules = s.Access.Rules != nil
		errs = validateRules(spec.Child("access", "rules"), s.Access.Rules)
	}
	if s.Store.Namespaces != nil {
		path := spec.Child("store", "namespaces")
		errs = append(errs, maxItems(path, len(*s.Store.Namespaces), 1000)...)
		for i, entry := range *s.Store.Namespaces {
			hasRules = hasRules || entry.Rules != nil
			errs = append(errs, entry.validate(path.Index(i))...)
		}
	}
	hasMode := s.Access != nil && s.Access.Mode != nil
	if hasRules && !hasMode {
		errs = append(errs, field.Required(spec.Child("access", "mode"), "rules need a mode, such as Enforced"))
	}
	return errs
}

func (n *StoreNamespace) validate(path *field.Path) field.ErrorList {
	errs := slices.Concat(
		maxLength(path.Child("name"), n.Name, 63),
		matches(path.Child("name"), n.Name, storeNamespaceName, "must be a DNS label"),
		maxItems(path.Child("sensitive"), len(n.Sensitive), 16),
		validateRules(path.Child("rules"), n.Rules),
	)
	for i, prefix := range n.Sensitive {
		errs = append(errs, maxLength(path.Child("sensitive").Index(i), prefix, 512)...)
	}
	return errs
}

func validateRules(path *field.Path, rules *[]AccessRule) field.ErrorList {
	if rules == nil {
		return nil
	}
	errs := maxItems(path, len(*rules), 1000)
	for i, rule := range *rules {
		errs = append(errs, rule.validate(path.Index(i))...)
	}
	return errs
}

func (r *AccessRule) validate(path *field.Path) field.ErrorList {
	errs := slices.Concat(
		maxItems(path.Child("who"), len(r.Who), 64),
		maxItems(path.Child("may"), len(r.May), 6),
		maxItems(path.Child("keys"), len(r.Keys), 64),
	)
	if len(r.Who) == 0 || len(r.May) == 0 || len(r.Keys) == 0 {
		errs = append(errs, field.Required(path, "who, may and keys each need an entry"))
	}
	for i, subject := range r.Who {
		at := path.Child("who").Index(i)
		errs = append(errs, maxLength(at, subject, 332)...)
		errs = append(errs, matches(at, subject, ruleSubject, "must be a subject, such as serviceaccount:shop/web")...)
	}
	for i, right := range r.May {
		at := path.Child("may").Index(i)
		errs = append(errs, oneOf(at, right, "read", "write", "rollback", "schemas", "settings", "access")...)
	}
	for i, key := range r.Keys {
		at := path.Child("keys").Index(i)
		errs = append(errs, maxLength(at, key, 512)...)
		errs = append(errs, matches(at, key, ruleKey, "must be a key or prefix without wildcards, such as db/")...)
	}
	return errs
}
