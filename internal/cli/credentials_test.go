package cli

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

func TestMessagesRepeatNoTypedCredential(t *testing.T) {
	const secret = "q7Zk3Lm9Xw2Rt5Vb8NhunterTwo"
	url := startNode(t)
	host := strings.TrimPrefix(url, "http://")
	t.Chdir(t.TempDir())
	expand := strings.NewReplacer(
		"$SECRET", secret,
		"$HOST", host,
		"$LOGIN", "http://me:"+secret+"@"+host,
		"$TOKEN", "conclave_"+secret+strings.Repeat("x", 43-len(secret)),
		"$PEM", "-----BEGIN PRIVATE KEY-----\n"+secret+"\n-----END PRIVATE KEY-----",
	).Replace
	for _, line := range []string{
		"get pay k --endpoint $LOGIN",
		"get pay k --endpoint $LOGIN/v1",
		"get pay k --endpoint me:$SECRET@$HOST",
		"get pay k --endpoint http://me:$SECRET,x@$HOST",
		"get pay k --endpoint http://$HOST/console/#token=$SECRET",
		"get pay k --endpoint http://$HOST?token=$SECRET",
		"get pay k --admin-token-file $SECRET",
		"get pay k --client-token-file=$SECRET",
		"get pay k -token=$SECRET",
		"get pay k --admin=$TOKEN",
		"get pay k --admin $TOKEN",
		"get pay k --endpoint https://$HOST --cert $PEM --cert-key $PEM",
		"put pay password $SECRET",
		"put pay password " + strings.Repeat("$SECRET", 10),
		"put pay password -$SECRET",
		"put pay password $SECRET.secret",
		"put pay password --value two words $SECRET",
		"login $TOKEN",
		"members list --token x --ops $LOGIN",
		"members list --token x --ops http://me:$SECRET/x@$HOST",
		"members list --token-file $SECRET",
		"members add --token x --node $LOGIN",
		"backup list s3://id:$SECRET@bucket/ --s3-endpoint http://$HOST",
		"backup list https://id:$SECRET@$HOST/bucket",
		"backup save b.gz --recipient AGE-SECRET-KEY-$SECRET",
		"agent pay --to out --once --endpoint $LOGIN",
		"CONCLAVE_ENDPOINT=$LOGIN status",
		"CONCLAVE_ENDPOINT=$LOGIN --help",
		"CONCLAVE_CERT_KEY=$PEM help connection",
		"CONCLAVE_OPS=$LOGIN members list --token x",
		"CONCLAVE_OPS=$LOGIN members list --help",
		"CONCLAVE_OPS=$LOGIN backup save --help",
		"CONCLAVE_ADMIN_TOKEN_FILE=$SECRET members list",
		"CONCLAVE_ADMIN_TOKEN_FILE=$SECRET members list --help",
		"CONCLAVE_CLIENT_TOKEN_FILE=$SECRET whoami",
	} {
		variables := map[string]string{"CONCLAVE_ENDPOINT": url, "CONCLAVE_OPS": url}
		var args []string
		for word := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(word, "=")
			if strings.HasPrefix(name, "CONCLAVE_") {
				variables[name] = expand(value)
			} else {
				args = append(args, expand(word))
			}
		}
		var output bytes.Buffer
		run(t.Context(), command.Program{
			Name:   "conclave",
			Getenv: func(name string) string { return variables[name] },
			Stdin:  strings.NewReader(""),
			Stdout: &output,
			Stderr: &output,
			Now:    time.Now,
		}, args)
		if output.Len() == 0 || strings.Contains(output.String(), secret) {
			t.Errorf("%s: got %q, want a message without the credential", line, &output)
		}
	}
}
