package configsync_test

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// marker is part of every sensitive value.
const marker = "hunter2marker"

func (s *fixture) markSensitive(prefixes ...string) {
	_, err := s.store.PutAccess(s.t.Context(), s.pay, &access.Document{Sensitive: prefixes}, store.AccessOptions{})
	must(s.t, err)
}

func (s *fixture) secret(name, labels, data string) *unstructured.Unstructured {
	return s.apply(s.pay, fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {name: %s, labels: {%s}}, stringData: {%s}}",
		name, labels, data))
}

func (s *fixture) awaitSecret(name, want string) {
	s.t.Helper()
	eventually(s.t, "map["+want+"]", func() string {
		var secret corev1.Secret
		err := s.api.Get(s.t.Context(), client.ObjectKey{Namespace: s.pay, Name: name}, &secret)
		return fmt.Sprintf("%s %v", secret.Data, err)
	})
}

// public returns the operator's log, and all in pay that is no Secret's data.
func (s *fixture) public() string {
	all, err := os.ReadFile(operatorLog)
	must(s.t, err)
	for _, kind := range []string{"v1 ConfigMap", "v1 Secret", "v1 Event", "apps/v1 Deployment",
		"conclave.dev/v1 ConfigSet", "conclave.dev/v1 ConfigExport", "conclave.dev/v1 ConfigChannel"} {
		var list unstructured.UnstructuredList
		version, name, _ := strings.Cut(kind, " ")
		list.SetAPIVersion(version)
		list.SetKind(name + "List")
		must(s.t, s.api.List(s.t.Context(), &list, client.InNamespace(s.pay)))
		for _, item := range list.Items {
			if name == "Secret" {
				delete(item.Object, "data")
			}
			all = fmt.Append(all, item.Object)
		}
	}
	return string(all)
}

// expectNoLeak also looks for the start of the plain SHA-256 of each text.
func (s *fixture) expectNoLeak(hashed ...string) {
	s.t.Helper()
	secrets := []string{marker, strings.ToUpper(marker), base64.StdEncoding.EncodeToString([]byte(marker[:12]))}
	for _, text := range hashed {
		secrets = append(secrets, fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))))
	}
	public := s.public()
	for _, secret := range secrets {
		if at := strings.Index(public, secret); at >= 0 {
			s.t.Errorf("%s is public: %s", secret, public[max(0, at-300):at+len(secret)])
		}
	}
}

func TestPasswordFromSecretToSecret(t *testing.T) {
	tier.Long(t)
	const imported = `conclave.dev/import: "true"`
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	const spec = "prefix: app/, data: {user: shop}, secretData: {password: {name: db, key: pw}}"
	set := s.await(s.set(s.pay, "app", spec), "SecretMissing", "label --overwrite secret db conclave.dev/import=true")
	s.secret("db", imported, "other: x")
	s.await(set, "SecretMissing", `no entry "pw"`)
	s.secret("db", "", "pw: "+marker)
	s.await(set, "SecretMissing", "lacks its label")
	s.secret("db", imported, "pw: "+marker)
	s.await(set, "KeyNotSensitive", "conclave access sensitive add "+s.pay+" -- 'app/password'")
	s.awaitKeys(s.pay, "")
	s.markSensitive("app/password", "files/")
	s.await(set, "Synced")
	s.awaitKeys(s.pay, "app/password="+marker+" app/user=shop")

	for i, spec := range []string{"source: {prefix: app/}", "source: {prefix: ''}, format: JSON",
		"source: {prefix: app/}, format: Env, fallback: true",
		"source: {prefix: base/, overlays: [app/]}, format: Dotenv", "source: {prefix: app/, channel: live}"} {
		if i == 4 {
			s.await(s.channel(s.pay, ""), "Synced")
		}
		export := s.await(s.export(s.pay, fmt.Sprint("plain-", i), spec), "SensitiveKeys", s.pay+"/app/password")
		eventually(t, "not found", func() string { return s.field(configMapOf(export), "data") })
	}
	foreign := s.secret("app", "", "own: value")
	deployment := s.apply(s.pay, s.sample("configexport.yaml")[1])
	export := s.await(s.export(s.pay, "app",
		"source: {prefix: app/}, target: Secret, format: Env, restart: [{kind: Deployment, name: app}]"), "SecretTaken")
	s.awaitSecret("app", "own:value")
	s.remove(foreign)
	s.await(export, "Synced", "Secret app is current")
	s.awaitSecret("app", "PASSWORD:"+marker+" USER:shop")
	s.expectNoLeak(fmt.Sprintf(`"PASSWORD" %d %s"USER" 4 shop`, len(marker), marker),
		fmt.Sprintf(`"password" %d %s`, len(marker), marker),
		fmt.Sprintf("\"app/password\" %[1]q %[2]d %[3]s\n\"app/user\" %[1]q 4 shop\n",
			"text/plain; charset=utf-8", len(marker), marker))

	s.secret("app", "", "PASSWORD: manual, MORE: x")
	s.awaitSecret("app", "PASSWORD:"+marker+" USER:shop")
	s.equal("generation", s.field(deployment, "metadata.generation"), 1)
	s.secret("db", imported, "pw: "+marker+"-new")
	s.awaitSecret("app", "PASSWORD:"+marker+"-new USER:shop")
	eventually(t, "Z", func() string { return s.field(export, "status.restartedTime") })
	s.equal("generation", s.field(deployment, "metadata.generation"), 2)
	s.put(s.pay, "app/password", "manual")
	s.awaitKeys(s.pay, "app/password="+marker+"-new app/user=shop")
	s.await(s.set(s.pay, "loop", "prefix: loop/, secretData: {a: {name: app, key: USER}}"), "SecretMissing")
	s.secret("app", imported, "")
	s.await(s.set(s.pay, "loop", "prefix: loop/, secretData: {a: {name: app, key: USER}}"), "DataInvalid", "loop")
	s.await(s.set(s.pay, "app", strings.Replace(spec, "user", "password", 1)),
		"DataInvalid", "in both the spec and spec.secretData")
	s.failuresQuoteNoValue()
	eventually(t, "SchemaViolation", s.public)
	s.expectNoLeak()
}

func (s *fixture) failuresQuoteNoValue() {
	_, err := s.store.AttachSchema(s.t.Context(), s.pay, "files/a/",
		[]byte(`{"additionalProperties": false}`), store.SchemaOptions{})
	must(s.t, err)
	s.secret("json", `conclave.dev/import: "true"`, `j: '{"`+marker+`": "`+marker+`"}'`)
	s.await(s.set(s.pay, "json", "prefix: files/a/, secretData: {db.json: {name: json, key: j}}"),
		"SchemaViolation", "from Secret json")
	for i, broken := range []string{"a: *" + marker, marker + ": 1\n" + marker + ": 2", "a: !" + marker + " x\nb: ["} {
		s.put(s.pay, fmt.Sprint("files/", i, "/a.yaml"), broken)
		s.await(s.export(s.pay, fmt.Sprint("broken-", i),
			fmt.Sprintf("source: {prefix: files/%d/, keys: [a.yaml]}, target: Secret, format: JSON", i)),
			"RenderFailed", "may quote a sensitive value")
	}
}

func TestExportChangesTarget(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.put(s.pay, "db/password", "old")
	export := s.await(s.export(s.pay, "db", "source: {prefix: db/}"), "Synced")
	s.markSensitive("db/")
	s.put(s.pay, "db/password", marker)
	s.await(export, "SensitiveKeys", "kubectl -n "+s.pay+" delete configmap db")
	export = s.await(s.export(s.pay, "db", "source: {prefix: db/}, target: Secret"),
		"OldTargetRemains", "delete configmap db")
	s.awaitSecret("db", "password:"+marker)
	s.awaitData(export, "map[password:old]")
	s.remove(configMapOf(export))
	s.await(export, "Synced")
	s.await(s.export(s.pay, "db", "source: {prefix: db/}"), "SensitiveKeys")
	s.expectNoLeak()

	s.put(s.pay, "open/a", "b")
	export = s.await(s.export(s.pay, "db", "source: {prefix: open/}"), "OldTargetRemains", "delete secret db")
	s.awaitData(export, "map[a:b]")
	s.remove(s.secret("db", "", ""))
	s.equal("the Secret", s.field(s.await(export, "Synced"), "status.secretName"), "<nil>")
}
