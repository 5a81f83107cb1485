// Describes importers: ConfigSets that copy a channel's files, and try each change in their own service's rollout.

/**
 * The badge colour and the group's heading for each state of an import, in the order of display. `hasCause` is set if
 * the ConfigSet's status says what is wrong.
 * @type {Record<string, {tone: string, heading: string, hasCause?: boolean}>}
 */
export const IMPORT_STATES = {
  rejected: { tone: 'danger', heading: 'Importers that rejected the change', hasCause: true },
  failed: { tone: 'danger', heading: "Importers that can't store the files", hasCause: true },
  overdue: { tone: 'warn', heading: 'Importers without a verdict in time', hasCause: true },
  behind: { tone: 'warn', heading: 'Importers that are behind', hasCause: true },
  trying: { tone: 'accent', heading: 'Importers that are trying the change' },
  accepted: { tone: 'ok', heading: 'Importers that have the change' },
  current: { tone: 'ok', heading: 'Importers on the stable release' },
};

/** A reader chooses its own name, so only Kubernetes names may become part of a command. */
const CONFIGSET_NAME = /^configset:([a-z0-9][-a-z0-9]*)\/([a-z0-9][-.a-z0-9]*)$/;

/**
 * Returns the command that shows what is wrong with an importer, or undefined if nothing is.
 * @param {{name: string, import?: string}} reader
 */
export function describeCommand(reader) {
  const [, namespace, name] = CONFIGSET_NAME.exec(reader.name) ?? [];
  if (!name || !IMPORT_STATES[reader.import ?? '']?.hasCause) return undefined;
  return `kubectl -n ${namespace} describe configset ${name}`;
}
