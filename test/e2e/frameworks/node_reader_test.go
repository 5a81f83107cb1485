package frameworks

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestNodeReaderKeepsNoListenerOfAnAppliedRelease(t *testing.T) {
	tier.Long(t)
	node := harness.ExternalProgram(t, "Debian: nodejs", "node", "--version")
	var releases atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		release := releases.Add(1)
		w.Header().Set("Conclave-Release", fmt.Sprint("r", release))
		w.Header().Set("ETag", fmt.Sprintf(`"%d"`, release))
		fmt.Fprint(w, release)
	}))
	defer server.Close()
	t.Setenv("CONCLAVE_ENDPOINT", server.URL)
	const program = `import { ConfigReader } from './reader.mjs';
process.on('warning', (warning) => console.log(warning.name));
const keepAlive = setInterval(() => {}, 60_000);
const reader = new ConfigReader('pay', 'live', '', (release) => {
  if (release === 100) reader.stop().then(() => { console.log('stopped'); clearInterval(keepAlive); });
}, { name: 'a' });
reader.start();`
	got := output(t, absolute(t, "..", "..", "..", "examples"), node, "--input-type=module", "-e", program)
	if got != "stopped\n" {
		t.Errorf("after 100 quick releases, the reader printed %q, want no warning", got)
	}
}
