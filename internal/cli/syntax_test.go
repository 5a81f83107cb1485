package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestEveryWayToWriteChecksTheSyntaxByTypeOrName(t *testing.T) {
	for key, value := range map[string]string{
		"a.toml": "pool = ", "a.json": `{"pool":`, "a.yaml": "a: [",
	} {
		g := newAPIFixture(t)
		g.check(os.Mkdir("dir", 0o700))
		g.save("dir/"+key, value)
		g.save("unnamed", value)
		for i, line := range []string{
			"put NS KEY dir/KEY", "put NS KEY unnamed", "put NS KEY -", "import NS dir", `put NS KEY --value "VALUE"`,
		} {
			namespace := fmt.Sprint("n", i)
			args := words(strings.NewReplacer("NS", namespace, "KEY", key).Replace(line))
			if strings.Contains(line, "VALUE") {
				args[len(args)-1] = value
			}
			write := func(flags ...string) (int, string) {
				var out, messages strings.Builder
				return run(t.Context(), g.program(value, &out, &messages), append(args, flags...)), messages.String()
			}
			if status, output := write(); status != exitUsage || !strings.Contains(output, "harmful_change") {
				t.Errorf("%s: status %d after %s", args, status, output)
			}
			g.want("get "+namespace+" "+key, "", 3, "")
			if status, output := write("--force"); status != 0 || strings.Count(output, "warning:") != 1 {
				t.Errorf("%s --force: status %d after %s", args, status, output)
			}
			g.want("log "+namespace, "", 0, "[forced]")
		}
		g.want("txn pay -", fmt.Sprintf(`{"then":[{"op":"put","key":%q,"text":%q}]}`, key, value),
			exitUsage, "doesn't parse as")
	}
}

func TestANodeDoesNotWarnOfAFileThatARenderCanRead(t *testing.T) {
	g := newAPIFixture(t)
	for key, value := range map[string]string{
		"a.json": "{} // a comment", "a.yaml": "a: 1\n---\nb: !include x\n", "a.toml": "", "a.conf": "{",
	} {
		if got := g.want("txn pay -", fmt.Sprintf(`{"then":[{"op":"put","key":%q,"text":%q}]}`, key, value),
			0, ""); got.err != "" {
			t.Errorf("txn on %s printed %q, want no warning", key, got.err)
		}
	}
}

func TestGoingBackToABrokenFileWarns(t *testing.T) {
	const warning = `warning: restored anyway: key "a.json", line 1`
	g := newServing(t)
	broken := strings.TrimSpace(g.want("put pay a.json --value [1 --force", "", 0, "").out)
	mended := strings.TrimSpace(g.want("put pay a.json --value [1]", "", 0, "").out)
	g.want("revert pay --yes "+mended, "", 0, warning)
	g.want("put pay a.json --value [1]", "", 0, "")
	g.want("rollback pay --yes --to "+broken, "", 0, warning)
}
