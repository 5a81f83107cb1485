package raftcluster

import (
	"fmt"
	"os"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func ruleSpec(who, may, key string) string {
	return fmt.Sprintf("access: {rules: [{who: ['%s'], may: [%s], keys: [%s]}]}", who, may, key)
}

const (
	s3Bucket    = "endpoint: 'https://s3.test', bucket: b"
	plainBackup = "backup: {schedule: '@daily', to: {claimName: a}}"
)

// refusedResources has a name, which defaults to cfg, a spec and a part of the API server's refusal.
var refusedResources = map[string]struct{ name, spec, want string }{
	"unknown right":             {"", ruleSpec("anonymous", "reed", "a"), "Unsupported value"},
	"account without a name":    {"", ruleSpec("serviceaccount:shop", "read", "a"), "should match"},
	"wildcard":                  {"", ruleSpec("anonymous", "read", "app/*"), "should match"},
	"blank key":                 {"", ruleSpec("anonymous", "read", "null"), "must be of type string"},
	"even":                      {"", "replicas: 2", "Unsupported value"},
	"none":                      {"", "replicas: 0", "Unsupported value"},
	"too many":                  {"", "replicas: 9", "Unsupported value"},
	"long name":                 {strings.Repeat("a", 46), "{}", "at most 45 characters"},
	"name with a dot":           {"a.b", "{}", "DNS-1035"},
	"name with a digit first":   {"1a", "{}", "DNS-1035"},
	"unknown field":             {"", "replica: 3", "unknown field"},
	"long image":                {"", "image: {reference: " + strings.Repeat("x", 600) + "}", "Too long"},
	"image with a space":        {"", "image: {reference: 'a b'}", "should match"},
	"unknown pull policy":       {"", "image: {pullPolicy: Sometimes}", "Unsupported value"},
	"pull secret twice":         {"", "image: {pullSecrets: [{name: a}, {name: a}]}", "Duplicate value"},
	"unknown reconcile policy":  {"", "reconcilePolicy: Maybe", "Unsupported value"},
	"no size":                   {"", "storage: {size: 0}", "above zero"},
	"negative size":             {"", "storage: {size: -1Gi}", "above zero"},
	"size of letters":           {"", "storage: {size: large}", "size"},
	"unknown retention":         {"", "storage: {retention: {whenDeleted: Shred}}", "Unsupported value"},
	"unknown end of a volume":   {"", "storage: {retention: {whenScaled: Shred}}", "Unsupported value"},
	"election below heartbeats": {"", "raft: {electionTimeoutMinMilliseconds: 490}", "five times"},
	"equal election timeouts":   {"", "raft: {electionTimeoutMaxMilliseconds: 500}", "votes keep splitting"},
	"timeout between two ticks": {"", "raft: {electionTimeoutMaxMilliseconds: 1005}", "multiple of 10"},
	"too few entries":           {"", "raft: {snapshotThresholdEntries: 1}", "greater than or equal to 100"},
	"host with a scheme":        {"", "client: {hosts: ['http://a']}", "should match"},
	"host twice":                {"", "client: {hosts: [a, a]}", "Duplicate value"},
	"unknown Service type":      {"", "client: {service: {type: ExternalName}}", "Unsupported value"},
	"own annotation on Service": {"", "client: {service: {annotations: {conclave.dev/x: z}}}", "belong to the operator"},
	"own label on pods":         {"", "pod: {labels: {conclave.dev/cluster: other}}", "belong to the operator"},
	"common label on pods":      {"", "pod: {labels: {app.kubernetes.io/name: other}}", "belong to the operator"},
	"own annotation on pods":    {"", "pod: {annotations: {conclave.dev/config-hash: x}}", "belong to the operator"},
	"unknown TLS mode":          {"", "tls: {mode: Sometimes}", "Unsupported value"},
	"no port for clients":       {"", "{tls: {mode: Disabled}, client: {plaintext: Disabled}}", "no client gets in"},
	"unknown policy mode":       {"", "networkPolicy: {mode: Open}", "Unsupported value"},
	"peer of nothing":           {"", "networkPolicy: {clientFrom: [{}]}", "either an ipBlock or selected"},
	"peer of two kinds": {"", "networkPolicy: {monitoringFrom: [{podSelector: {}, ipBlock: {cidr: 10.0.0.0/8}}]}",
		"either an ipBlock or selected"},
	"block without a length": {"", "networkPolicy: {clientFrom: [{ipBlock: {cidr: 10.0.0.1}}]}",
		"must be a block of addresses"},
	"exception that is no block": {"", "networkPolicy: {clientFrom: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.0.0.1]}}]}",
		"must be a part of cidr"},
	"exception from elsewhere": {"", "networkPolicy: {clientFrom: [{ipBlock: {cidr: 10.0.0.0/8, except: [11.0.0.0/16]}}]}",
		"must be a part of cidr"},
	"exception of all": {"", "networkPolicy: {clientFrom: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.0.0.0/8]}}]}",
		"must be a part of cidr"},
	"too short a grace period":   {"", "pod: {terminationGracePeriodSeconds: 1}", "greater than or equal to 10"},
	"container of somebody else": {"", "pod: {containers: []}", "unknown field"},
	"resource claims":            {"", "pod: {resources: {claims: []}}", "unknown field"},
	"backup to nowhere":          {"", "backup: {schedule: '@daily', to: {}}", "exactly one of s3 and claimName"},
	"restore from two places": {"", "bootstrap: {restore: {from: {claimName: a, s3: {" + s3Bucket + ", secretName: a}}}}",
		"exactly one of s3 and claimName"},
	"bucket without credentials": {"", "backup: {schedule: '@daily', to: {s3: {" + s3Bucket + "}}}",
		"set secretName or serviceAccountName"},
	"private key as recipient": {"", "backup: {schedule: '@daily', to: {claimName: a}, recipients: [AGE-SECRET-KEY-1]}",
		"should match"},
	"plain backup of encrypted volumes": {"", "{encryption: {secretName: a}, " + plainBackup + "}", "needs recipients"},
	"schedule of two fields":            {"", "backup: {schedule: '1 2', to: {claimName: a}}", "should match"},
	"small quota":                       {"", "store: {quota: 1023Ki}", "from 1Mi to 64Gi"},
	"large quota":                       {"", "store: {quota: 65Gi}", "from 1Mi to 64Gi"},
	"small history":                     {"", "store: {history: {size: 1M}}", "from 1Mi to 64Gi"},
	"large history":                     {"", "store: {history: {size: 100E}}", "from 1Mi to 64Gi"},
	"CA without TLS": {"", "tls: {mode: Disabled, caSecretName: a}",
		"caSecretName needs mode Operator"},
	"certificate without TLS": {"", "tls: {mode: Disabled, serverSecretName: a}",
		"serverSecretName needs mode Operator"},
	"own label on Jobs":      {"", "jobs: {labels: {conclave.dev/x: z}}", "belong to the operator"},
	"own annotation on Jobs": {"", "jobs: {annotations: {conclave.dev/x: z}}", "belong to the operator"},
	"own inherited label": {"", "inheritedMetadata: {labels: {conclave.dev/x: z}}",
		"belong to the operator"},
	"own inherited annotation": {"", "inheritedMetadata: {annotations: {conclave.dev/x: z}}",
		"belong to the operator"},
	"class without a balancer": {"", "client: {service: {loadBalancerClass: a}}", "need type LoadBalancer"},
	"ranges without a balancer": {"", "client: {service: {loadBalancerSourceRanges: ['::/0']}}",
		"need type LoadBalancer"},
	"range without a length": {"", "client: {service: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0]}}",
		"must be a CIDR"},
	"issuer without TLS":   {"", "access: {oidc: {issuer: 'http://a', clientID: a}}", "should match"},
	"unknown access mode":  {"", "access: {mode: enforced}", "Unsupported value"},
	"namespace with a dot": {"", "configFrom: {namespaces: [a.b]}", "should match"},
	"early replacement":    {"", "recovery: {memberReplacement: {afterSeconds: 59}}", "greater than or equal to 60"},
}

// acceptedSpecs lie just inside the rules.
var acceptedSpecs = []string{
	"store: {quota: 1048576, history: {size: 1Mi}}",
	"store: {quota: 64Gi, history: {size: 64Gi}}",
	"store: {featureLevel: 5}",
	"storage: {size: 1m}",
	"raft: {heartbeatIntervalMilliseconds: 10, electionTimeoutMinMilliseconds: 50, electionTimeoutMaxMilliseconds: 60}",
	"raft: {snapshotThresholdEntries: 100}",
	"update: {leaderTransferTimeoutSeconds: 1, memberReadyTimeoutSeconds: 10}",
	"recovery: {memberReplacement: {mode: Manual, afterSeconds: 60}}",
	"pod: {terminationGracePeriodSeconds: 10, labels: {xconclave.dev/x: z}}",
	"tls: {caSecretName: a, serverSecretName: a}",
	"tls: {mode: Disabled, caSecretName: '', serverSecretName: ''}",
	"client: {plaintext: Disabled}",
	"client: {service: {type: LoadBalancer, loadBalancerClass: a, loadBalancerSourceRanges: ['::/0']}}",
	"access: {rules: []}",
	"store: {namespaces: [{name: a, rules: []}]}",
	plainBackup,
	"{encryption: {secretName: a}, backup: {schedule: '@daily', to: {claimName: a}, recipients: [age1a]}}",
	"backup: {schedule: '17 3 * * *', to: {claimName: '', s3: {" + s3Bucket + ", serviceAccountName: a}}}",
	"networkPolicy: {clientFrom: [{podSelector: {}}, {ipBlock: {cidr: 10.0.0.0/8, except: [10.1.2.3/32]}}]}",
	"networkPolicy: {monitoringFrom: [{ipBlock: {cidr: '2001:db8::/32', except: ['2001:db8:1::/48']}}]}",
}

func TestSchemaRefusesNewResources(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	namespace := e.namespace(t)
	strict := client.WithFieldValidation(e.admin, metav1.FieldValidationStrict)
	var refusals strings.Builder
	for name, test := range refusedResources {
		if test.name == "" {
			test.name = "cfg"
		}
		err := strict.Create(t.Context(), fromYAML(t, namespace, test.name, test.spec), client.DryRunAll)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want it to mention %q", name, err, test.want)
		}
		fmt.Fprintln(&refusals, err)
	}

	text, err := os.ReadFile(crdFile)
	noError(t, err)
	var crd apiextensionsv1.CustomResourceDefinition
	noError(t, yaml.UnmarshalStrict(text, &crd))
	for _, message := range creationRules(*crd.Spec.Versions[0].Schema.OpenAPIV3Schema) {
		if !strings.Contains(refusals.String(), message) {
			t.Errorf("refusedResources has no case for the rule %q", message)
		}
	}
}

// creationRules returns the messages of the CEL rules that apply to a new resource.
func creationRules(schema apiextensionsv1.JSONSchemaProps) (messages []string) {
	for _, rule := range schema.XValidations {
		if !strings.Contains(rule.Rule, "oldSelf") || rule.OptionalOldSelf != nil {
			messages = append(messages, rule.Message)
		}
	}
	for _, property := range schema.Properties {
		messages = append(messages, creationRules(property)...)
	}
	if schema.Items != nil {
		messages = append(messages, creationRules(*schema.Items.Schema)...)
	}
	return messages
}

// Validate must not stall a cluster that the API server has accepted.
func TestSchemaAndValidateAcceptLimits(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	namespace := e.namespace(t)
	for _, spec := range acceptedSpecs {
		object := fromYAML(t, namespace, strings.Repeat("a", 45), spec)
		if err := e.admin.Create(t.Context(), object, client.DryRunAll); err != nil {
			t.Errorf("%s: got %v, want no error", spec, err)
			continue
		}
		var cluster v1.RaftCluster
		noError(t, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &cluster))
		if errs := cluster.Validate(); len(errs) > 0 {
			t.Errorf("%s: Validate() = %v, want no error", spec, errs)
		}
	}
}

func TestSchemaKeepsExistingPlainBackups(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	const (
		encryption = "encryption: {secretName: a}"
		encrypted  = "backup: {schedule: '@daily', to: {claimName: a}, recipients: [age1a]}"
	)
	// Each story is a new resource's spec, and then merge patches. A refusal can only end a story.
	for name, test := range map[string]struct {
		story   []string
		refused bool
	}{
		"existing schedule": {story: []string{plainBackup, encryption, "replicas: 5", "backup: {schedule: '@hourly'}"}},
		"new schedule":      {[]string{encryption, plainBackup}, true},
		"both at once":      {[]string{"replicas: 3", encryption + ", " + plainBackup}, true},
		"schedule returns":  {[]string{plainBackup, encryption, "backup: null", plainBackup}, true},
		"recipients go":     {[]string{encryption, encrypted, "backup: {recipients: []}"}, true},
		"plain volumes":     {story: []string{encrypted, "backup: {recipients: null}"}},
	} {
		object := fromYAML(t, e.namespace(t), "cfg", "{reconcilePolicy: Paused, "+test.story[0]+"}")
		noError(t, e.admin.Create(t.Context(), object))
		for i, change := range test.story[1:] {
			patch, err := yaml.YAMLToJSON([]byte("spec: {" + change + "}"))
			noError(t, err)
			err = e.admin.Patch(t.Context(), object, client.RawPatch(types.MergePatchType, patch))
			wantRefusal := test.refused && i == len(test.story)-2
			if (err != nil) != wantRefusal || (err != nil && !strings.Contains(err.Error(), "needs recipients")) {
				t.Errorf("%s: %s: got %v, want a refusal for lack of recipients: %t", name, change, err, wantRefusal)
			}
		}
	}
}
