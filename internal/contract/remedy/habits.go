package remedy

import (
	"slices"
	"strings"
)

// This file is the one table of hints for users who are used to etcdctl, consul kv, vault kv and kubectl. A hint only
// explains an error or a warning. It never makes a guess work, because every alias would have to be kept forever.

// HabitKind says which part of a command line or request was guessed.
type HabitKind int

const (
	// Command is an unknown command, or a known one with the wrong arguments. Its scope is the parent command.
	Command HabitKind = iota
	// Flag is a flag without its dashes. Its scope is the command, such as "schema set".
	Flag
	// Path is the first segment or two of a path, after any /v1/. Its scope is the method.
	Path
	// Parameter is a query parameter. Its scope is the path's first segment, perhaps after the method.
	Parameter
	// Body is a body that only wraps or names a value. Its hint completes a sentence that starts with the key.
	Body
)

// Habit is a row of the table.
type Habit struct {
	Kind HabitKind
	// Scopes lists, separated by commas, where the row applies. Without any, it applies everywhere.
	Scopes string
	// Words lists the guesses, separated by spaces.
	Words string
	// Hint shows the whole command or URL, because a guess often has several mistakes at once.
	Hint string
}

// Hint returns the hint of the first row that matches a guess, or "".
func Hint(kind HabitKind, scope, word string) string {
	for _, habit := range Habits {
		if habit.Kind != kind || !slices.Contains(strings.Fields(habit.Words), word) {
			continue
		}
		if habit.Scopes == "" || slices.Contains(strings.Split(habit.Scopes, ","), scope) {
			return habit.Hint
		}
	}
	return ""
}

// These hints serve several rows. {conclave} stands for the program's name.
const (
	toGet        = "To read a key, run: {conclave} get NAMESPACE KEY"
	toDescribe   = "To see a key's revision and media type, run: {conclave} get NAMESPACE KEY --output yaml"
	toList       = "To list keys, run: {conclave} list NAMESPACE [--prefix PREFIX/]"
	toRender     = "To read all values under a prefix, run: {conclave} render NAMESPACE --prefix PREFIX/"
	toNamespaces = "To list the namespaces, run: {conclave} list"
	toPutValue   = "To write a value, run: {conclave} put NAMESPACE KEY --value VALUE"
	toPutFile    = "To write a file, run: {conclave} put NAMESPACE KEY FILE"
	toImport     = "To write many keys from a file or directory, run: {conclave} import NAMESPACE PATH [--prefix PREFIX/]"
	toExport     = "To save keys, run: {conclave} export NAMESPACE [--prefix PREFIX/] [--to PATH]"
	toPatch      = `To change a field, run: {conclave} patch NAMESPACE KEY --if-match '*' --value '{"FIELD": VALUE}'`
	toWatch      = "To follow changes, run: {conclave} watch NAMESPACE [--prefix PREFIX] [--from REVISION]"
	toHistory    = "To list a key's revisions, run: {conclave} history NAMESPACE KEY"
	toUndo       = toHistory + "\nTo undo one of them, run: {conclave} revert NAMESPACE REVISION"
	toRollBack   = "To return a prefix to a revision, run: {conclave} rollback NAMESPACE --prefix PREFIX/ --to REVISION"
	toDelete     = "To delete a key, run: {conclave} delete NAMESPACE KEY\n" +
		"To delete all keys under a prefix, run: {conclave} delete NAMESPACE --prefix PREFIX/"
	noLeases = "Keys don't expire, and there are no leases or locks.\n" +
		"To create a key only once, run: {conclave} put NAMESPACE KEY --value VALUE --if-absent"

	getURL    = "read a key with GET /v1/kv/{namespace}/{key}"
	putURL    = "write a key with PUT /v1/kv/{namespace}/{key}, and send the bare value as the body (curl -T FILE), with its Content-Type"
	listURL   = "list keys with GET /v1/keys/{namespace}?prefix={prefix}"
	renderURL = "read all values under a prefix with GET /v1/render/{namespace}?prefix={prefix}"
	watchURL  = "follow changes with GET /v1/watch/{namespace}?prefix={prefix}"
	deleteURL = "delete one key with DELETE /v1/kv/{namespace}/{key}, or several with POST /v1/txn; " + listURL
)

// Habits is the table.
var Habits = []Habit{
	{Command, "conclave", "get", toGet + "\n" + toList + "\n" + toNamespaces},
	{Command, "conclave", "read cat show view fetch", toGet},
	{Command, "conclave", "describe metadata inspect stat", toDescribe + "\n" + toHistory},
	{Command, "conclave", "put set write add update replace mk", toPutValue + "\n" + toPutFile +
		"\nFor a JSON value, add --type application/json."},
	{Command, "conclave", "create apply upload load", toPutValue + "\n" + toPutFile + "\n" + toImport},
	{Command, "conclave", "list ls keys tree range", toList + "\n" + toNamespaces},
	{Command, "conclave", "search find grep", "To find a text in all keys and values, run: {conclave} search TEXT\n" + toList},
	{Command, "conclave", "delete del rm remove unset rmdir", toDelete},
	{Command, "conclave", "kv key secret configmap cm", toGet + "\n" + toPutValue + "\n" + toList},
	{Command, "conclave", "namespace namespaces ns mkdir secrets", "The first write creates a namespace. " + toNamespaces},
	{Command, "conclave", "import", toImport},
	{Command, "conclave", "export dump", toExport},
	{Command, "conclave", "render", toRender + "\nTo read one file, run: {conclave} render NAMESPACE --key KEY"},
	{Command, "conclave", "patch", toPatch},
	{Command, "conclave", "watch tail follow", toWatch},
	{Command, "conclave", "history versions revisions", toHistory},
	{Command, "conclave", "undelete undo restore rollback", toUndo + "\n" + toRollBack},
	{Command, "rollout", "undo", "Without a channel, undo the write itself. " + toUndo},
	{Command, "conclave", "destroy", toDelete + "\nTo erase old values too, see: {conclave} purge --help"},
	{Command, "conclave", "cp copy mv move rename",
		"To copy a key, run: {conclave} get NAMESPACE KEY > FILE && {conclave} put NAMESPACE NEW_KEY FILE --type MEDIA_TYPE\n" +
			toDescribe},
	{Command, "conclave,rollout", "logs events audit history", "To see who changed what, run: {conclave} log [NAMESPACE]"},
	{Command, "conclave", "endpoint health info cluster cluster-info alarm ping",
		"To check the cluster, run: {conclave} status"},
	{Command, "conclave", "member operator nodes peers", "To see the members, run: {conclave} status"},
	{Command, "conclave", "move-leader", "To move the leadership, run: {conclave} members transfer NAME"},
	{Command, "conclave", "snapshot", "To save a backup, run: {conclave} backup save FILE\n" +
		"To restore a namespace from it, run: {conclave} backup restore FILE NAMESPACE"},
	{Command, "conclave", "auth acl user role policy token", "To see your permissions, run: {conclave} whoami\n" +
		"To test one, run: {conclave} can-i read NAMESPACE KEY\n" +
		"To see the rules, run: {conclave} access get [NAMESPACE]\n" +
		"To create a token, run: {conclave} access token create NAME"},
	{Command, "conclave", "config", "To save or choose a cluster, see: {conclave} context --help"},
	{Command, "conclave", "compact compaction defrag",
		"The store prunes its history itself. To keep less, run: {conclave} settings set --history-age DURATION"},
	{Command, "conclave", "lease lock elect session", noLeases},
	{Command, "conclave", "validate lint", "To validate ConfigSets or a directory, run: {conclave} check NAMESPACE PATH"},
	{Command, "conclave", "exec run", "To start a program with keys as variables, run: {conclave} agent NAMESPACE -- PROGRAM"},

	{Flag, "put", "f file filename from-file", toPutFile},
	{Flag, "put", "from-literal d data v", toPutValue},
	{Flag, "put", "from-env-file", toImport},
	{Flag, "put", "content-type t json format", "To write JSON, run: {conclave} put NAMESPACE KEY FILE --type application/json"},
	{Flag, "put", "base64", "put stores any bytes, so decode the value first. " + toPutFile},
	{Flag, "put", "lease ttl acquire release session", noLeases},
	{Flag, "put", "cas modify-index", "To write only an unchanged key, run: " +
		"{conclave} put NAMESPACE KEY --value VALUE --if-match REVISION\nFor a new key, pass --if-absent instead."},
	{Flag, "delete,patch", "cas modify-index", "To change only an unchanged key, pass --if-match REVISION."},
	{Flag, "put,delete", "prev-kv versions", "History keeps the earlier values. " + toHistory},
	{Flag, "patch", "p patch type", toPatch},
	{Flag, "import", "f file filename from-file from-env-file", toImport + "\n" + toPutFile},
	{Flag, "check,txn,patch,schema set,access set,protect", "f file filename from-file from-env-file patch-file",
		"The file is an argument: {usage}"},
	{Flag, "diff", "f filename", "To compare files with the store, run: {conclave} import NAMESPACE PATH --dry-run"},
	{Flag, "delete", "r R rf recurse recursive all from-key f force", toDelete},
	{Flag, "get,list", "prefix r R recurse recursive from-key all values", toRender + "\n" + toList},
	{Flag, "get,list", "keys keys-only count-only limit separator l selector", toList + " --names"},
	{Flag, "get,list", "A all-namespaces", toNamespaces + "\n" + toList},
	{Flag, "get", "print-value-only raw", "get prints only the value. " + toGet},
	{Flag, "get", "field", "get prints the whole value; pick a field with jq or yq. " + toGet},
	{Flag, "get", "detailed meta", toDescribe},
	{Flag, "get", "rev version", "To read an old value, run: {conclave} get NAMESPACE KEY --revision REVISION\n" + toHistory},
	{Flag, "get,list,render", "stale", "To read without a leader, pass --consistency local."},
	{Flag, "get,list,render", "w watch follow", toWatch + "\nTo choose the output's format, pass --output json or yaml."},
	{Flag, "watch", "rev revision key type r recursive", toWatch},
	{Flag, "rollback,revert,rollout undo", "version rev revision to-revision", toUndo + "\n" + toRollBack},
	{Flag, "log,history", "tail limit", "To show fewer revisions, pass --count NUMBER."},
	{Flag, "log", "since since-time", "To start at a time, run: {conclave} log [NAMESPACE] --from 1h"},
	{Flag, "", "mount", "The store's namespace is an argument: {usage}"},
	{Flag, "", "w write-out format json yaml", "To choose the output's format, pass --output text, json or yaml."},
	{Flag, "", "endpoints http-addr address addr server host url",
		"To choose the nodes, pass --endpoint http://HOST:8400."},
	{Flag, "", "token user password", "To send a token, pass --client-token-file FILE, or set CONCLAVE_CLIENT_TOKEN."},
	{Flag, "", "cacert ca-cert ca-file certificate-authority insecure insecure-skip-tls-verify tls-skip-verify",
		"To trust the cluster's CA, pass --ca FILE."},
	{Flag, "", "client-cert client-certificate client-key", "To send a certificate, pass --cert FILE --cert-key FILE."},
	{Flag, "", "command-timeout dial-timeout request-timeout", "To limit the time, pass --timeout DURATION."},

	{Path, "PUT,POST", "kv keys secret v2/keys", putURL},
	{Path, "DELETE", "kv keys secret v2/keys", deleteURL},
	{Path, "", "kv keys secret v2/keys list", listURL + "; " + getURL + "; list the namespaces with GET /v1/namespaces"},
	{Path, "PUT,POST", "namespaces", "the first write creates a namespace; " + putURL +
		"; attach a schema with PUT /v1/schemas/{namespace}/{prefix} and Content-Type: application/json"},
	{Path, "DELETE", "namespaces", deleteURL},
	{Path, "", "namespaces", listURL + "; " + watchURL + "; list revisions with GET /v1/history/{namespace}/{key}"},
	{Path, "", "v3/kv", putURL + "; " + listURL},
	{Path, "", "render", "read one file with GET /v1/render/{namespace}?key={key}; " + renderURL},
	{Path, "", "export dump", renderURL + "; list keys with their values with GET /v1/keys/{namespace}?values=1"},
	{Path, "", "import upload", putURL + "; write many files with the command conclave import"},
	{Path, "", "rollback", `restore keys with POST /v1/rollback/{namespace} and the JSON body {"to": REVISION, "prefix": "PREFIX"}; ` +
		"list the revisions with GET /v1/history/{namespace}/{key}"},
	{Path, "", "watch v3/watch", watchURL},
	{Path, "", "health healthz livez ready ping sys/health", "check a member with GET /readyz"},
	{Path, "", "status version members leader agent operator sys v2/members v3/cluster v3/maintenance",
		"see the leader, the members and the version with GET /v1/cluster"},
	{Path, "", "metrics", "/metrics is on the operations port, 8402 by default"},
	{Path, "", "ui", "the web console is at /console/"},
	{Path, "", "api apis", "list the namespaces with GET /v1/namespaces; " + listURL},

	{Parameter, "DELETE kv", "recurse recursive prefix", deleteURL},
	{Parameter, "PUT kv", "value", putURL},
	{Parameter, "kv", "keys list separator", listURL},
	{Parameter, "kv", "recurse recursive prefix", renderURL + "; " + listURL},
	{Parameter, "kv", "raw", "the response is always the bare value, so " + getURL},
	{Parameter, "kv", "format", "convert a file with GET /v1/render/{namespace}?key={key}&format=json, or get the entry with ?meta=1"},
	{Parameter, "kv", "cas prevIndex prevExist",
		`send the header If-Match: "REVISION" with the key's ETag, or If-None-Match: * to create a key`},
	{Parameter, "kv", "version rev", "read an old value with GET /v1/kv/{namespace}/{key}?revision=REVISION; " +
		"list the revisions with GET /v1/history/{namespace}/{key}"},
	{Parameter, "kv", "ttl lease acquire", "keys don't expire, and there are no locks; If-None-Match: * creates a key only once"},
	{Parameter, "kv,render", "index waitIndex watch",
		"wait for a change with ?wait=60s and the last ETag in If-None-Match, or " + watchURL},
	{Parameter, "keys", "index watch", watchURL},
	{Parameter, "keys", "recurse recursive", "a listing is always recursive, and ?values=1 adds the values"},
	{Parameter, "", "stale", "read without a leader with ?consistency=local"},
	{Parameter, "", "consistent quorum", "reads are linearizable by default, so omit the parameter"},
	{Parameter, "", "token", "send a token over HTTPS, in the header Authorization: Bearer TOKEN"},

	{Body, "", "multipart", "holds a whole form with its boundaries, as from curl -F; upload a file with curl -T FILE and its Content-Type"},
	{Body, "", "value=", "holds the whole body, including value=; send the bare value, or name a Content-Type"},
	{Body, "", "data", `holds the whole body, including the wrapper "data" or "value"; unless you meant that, send the bare value`},
	{Body, "", "urlencode", "seems to be URL-encoded, and the store doesn't decode it; send the value with curl --data-binary"},
	{Body, "", "name", "holds a file's name instead of its content; use curl -T FILE with its Content-Type, or put NAMESPACE KEY FILE"},
}
