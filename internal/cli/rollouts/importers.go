package rollouts

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/pkg/client"
)

// An importer is a ConfigSet that copies a channel's files into its own keys. It tries each candidate in its own
// service's rollout, and reports to the channel as a reader.

// namedImportersMax limits the importers that a status names for each state.
const namedImportersMax = 10

var (
	// troubledStates are the states of an importer whose ConfigSet's status says what is wrong.
	troubledStates = []client.ImportState{
		client.ImportRejected, client.ImportFailed, client.ImportOverdue, client.ImportBehind,
		client.ImportState(client.ReaderSilent),
	}
	// importerStates are the states that a status lists, in order. An importer that has left has no state.
	importerStates = slices.Concat(
		[]client.ImportState{client.ImportCurrent, client.ImportAccepted, client.ImportTrying}, troubledStates)
)

// stateOf returns the state of a reader's import, or else the reader's own state.
func stateOf(r *client.Reader) client.ImportState {
	return cmp.Or(r.Import, client.ImportState(r.State))
}

// listImporters returns a channel's importers. incomplete says why some may be missing.
func listImporters(
	ctx context.Context, c *client.Client, namespace string, channel *client.Channel,
) (importers []client.Reader, incomplete string, err error) {
	if len(channel.Policy.Layers) == 0 {
		return nil, "", nil // Only a channel with layers can be imported.
	}
	query := client.ReadersOptions{Prefix: channel.Policy.Prefix, Channel: channel.Name}
	readers, incomplete, err := listReaders(ctx, c, namespace, query)
	isOtherKind := func(r client.Reader) bool { return r.Kind != client.KindImporter }
	return slices.DeleteFunc(readers, isOtherKind), incomplete, err
}

// configSetOf returns an importer's ConfigSet as NAMESPACE/NAME.
func configSetOf(r *client.Reader) string { return strings.TrimPrefix(r.Name, remedy.ConfigSetAuthor) }

// describeImporters returns a line for each state that some importers of a channel have. Each line starts with "\n".
func describeImporters(env *command.Env, c *client.Client, s client.ChannelSummary) string {
	if s.Readers == nil || s.Readers.Total == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(env.Cmd.Context(), min(optionalReadTimeout, env.Timeout))
	defer cancel()
	importers, _, err := listImporters(ctx, c, s.Namespace, &s.Channel) // The summary warns of an incomplete list.
	if err != nil {
		env.Warnf("the channel's importers are unknown: %s", command.Message(err))
	}
	byState := map[client.ImportState][]string{}
	for _, r := range importers {
		byState[stateOf(&r)] = append(byState[stateOf(&r)], configSetOf(&r))
	}
	text, advice := "", ""
	for _, state := range importerStates {
		names := byState[state]
		if len(names) == 0 {
			continue
		}
		text += fmt.Sprintf("\nimporters %s (%d): %s",
			state, len(names), strings.Join(names[:min(len(names), namedImportersMax)], ", "))
		if len(names) > namedImportersMax {
			text += ", ..."
		}
		if advice == "" && slices.Contains(troubledStates, state) {
			namespace, name, _ := strings.Cut(names[0], "/")
			advice = fmt.Sprintf("\nto see why, run: kubectl -n %s describe configset %s",
				command.ShellWord(namespace), command.ShellWord(name))
		}
	}
	return text + advice
}

// HasImporterOf reports whether an importer of a channel's file has reported recently. It is false if the answer is
// unknown.
func HasImporterOf(
	ctx context.Context, env *command.Env, c *client.Client, namespace string, channel *client.Channel, file string,
) bool {
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	importers, _, _ := listImporters(ctx, c, namespace, channel) // WarnOfImporters reports a failure.
	return slices.ContainsFunc(importers, func(r client.Reader) bool { return slices.Contains(r.Keys, file) })
}

// WarnOfImporters names all importers of a channel after a purge, which doesn't reach their copies.
func WarnOfImporters(
	ctx context.Context, env *command.Env, c *client.Client, namespace string, channel *client.Channel,
) {
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	importers, incomplete, err := listImporters(ctx, c, namespace, channel)
	if err != nil {
		incomplete = command.Message(err)
	}
	if incomplete != "" {
		env.Warnf("ConfigSets that import channel %s keep their copies, and some may not be listed: %s",
			channel.Name, incomplete)
	}
	var names []string
	for _, r := range importers {
		names = append(names, configSetOf(&r))
	}
	if len(names) > 0 {
		env.Warnf("the purge doesn't reach the keys, history and releases of the ConfigSets that import channel %s; "+
			"purge their namespaces too, once they have the new value. These have reported in the last 10 minutes: %s",
			channel.Name, strings.Join(slices.Compact(names), ", "))
	}
}
