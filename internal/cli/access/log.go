package access

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// logLineBytesMax exceeds every audit line. Longer lines are skipped.
	logLineBytesMax = 64 << 10
	// wideLogBytesMax bounds a log in UTF-16 or UTF-32, which is converted in memory.
	wideLogBytesMax = 256 << 20
	// denialsMax bounds the distinct denials that access suggest keeps in memory.
	denialsMax = 200_000
)

// denial is a request that the rules didn't allow.
type denial struct {
	// who is the caller. credentialProblem says why its credential wasn't accepted, such as "missing", or is "".
	who, credentialProblem string
	// need is the permission that the request required.
	need access.Need
	// wasRefused is set if the node refused the request, and didn't only report it.
	wasRefused bool
}

// auditLog collects the denials in an audit log that concern one namespace or the whole store.
type auditLog struct {
	namespace string
	denials   map[denial]bool
	// otherNamespaces is the set of other namespaces with denials.
	otherNamespaces map[string]bool
	// lines counts the valid audit lines. malformed counts the audit lines that aren't valid JSON.
	lines, malformed int
}

func (l *auditLog) readFile(name string, stdin io.Reader) error {
	if name == "-" {
		return l.read("standard input", stdin)
	}
	file, err := os.Open(command.TrimPath(name))
	if err != nil {
		return err
	}
	defer file.Close()
	return l.read(name, file)
}

func (l *auditLog) read(name string, from io.Reader) error {
	lines := bufio.NewReaderSize(from, logLineBytesMax)
	// A zero byte at the start means UTF-16 or UTF-32, as PowerShell saves output.
	if start, _ := lines.Peek(4); bytes.Contains(start, []byte{0}) {
		data, err := command.ReadLimited(lines, name, "a log that isn't UTF-8", wideLogBytesMax)
		if err == nil {
			data, err = textfile.Decode(name, data)
		}
		if err != nil {
			return err
		}
		lines.Reset(bytes.NewReader(data))
	}
	// ReadLine returns an overlong line in parts. Only the first part is parsed.
	continued := false
	for {
		line, more, err := lines.ReadLine()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if !continued {
			l.add(line)
		}
		continued = more
		if len(l.denials)+len(l.otherNamespaces) > denialsMax {
			return fmt.Errorf("%s has over %d distinct refusals; start with a part of the log and --widen", name, denialsMax)
		}
	}
}

// add parses one log line, and records it if it is a denial. It skips the prefix or timestamp that kubectl logs
// may put before the JSON.
func (l *auditLog) add(line []byte) {
	start := bytes.IndexByte(line, '{')
	if start < 0 || !bytes.Contains(line, []byte(`"audit"`)) {
		return
	}
	var e struct {
		Audit                                bool
		Who, Namespace, Key, Decision, Cause string
		Prefix                               *string
		Right                                access.Right
	}
	if json.Unmarshal(line[start:], &e) != nil {
		l.malformed++
		return
	}
	if !e.Audit {
		return
	}
	l.lines++
	need := access.Need{Right: e.Right, Namespace: e.Namespace, Name: e.Key}
	if e.Key == "" && e.Prefix != nil {
		need.Name, need.Prefix = *e.Prefix, true
	}
	// A node logs "would-refuse" in mode report, where it still serves the request.
	wasRefused := e.Decision == "refused"
	if !wasRefused && e.Decision != "would-refuse" {
		return
	}
	if e.Namespace != "" && e.Namespace != l.namespace {
		l.otherNamespaces[e.Namespace] = true
		return
	}
	denied := denial{who: e.Who, credentialProblem: e.Cause, need: need, wasRefused: wasRefused}
	l.denials[denied] = true
}
