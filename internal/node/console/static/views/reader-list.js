// A live list of the readers of a prefix or channel, grouped by release.
import { listChannels, poll } from '../lib/channels.js';
import { h, refill } from '../lib/dom.js';
import { ago, count } from '../lib/format.js';
import { get } from '../lib/http.js';
import { IMPORT_STATES, describeCommand } from '../lib/importers.js';
import { listReleases } from '../lib/releases.js';
import { rejectionReason } from '../lib/failures.js';
import { runWithStatus } from '../ui/live.js';
import { badge, bidiText, button, loading } from '../ui/parts.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {ViewScope, Release} from '../lib/releases.js' */

// A reader is an agent, program or export that reports whether it accepted its configuration. A channel serves its
// readers a stable release, and during a rollout gives some of them a candidate release.

/**
 * @typedef {{name: string, identity?: string, state: string, reason?: string, exitStatus?: number, revision?: number,
 *   ageMillis: number,
 *   channel?: string, candidate?: boolean, layers?: string[], keys?: string[], pods?: string[], kind?: string,
 *   failsOnStable?: boolean, warning?: string, import?: string}} Reader
 * @typedef {{incomplete?: string, counts: Record<string, number>, matching: number, readers: Reader[]}} Readers
 */

const POLL_MS = 1000;
const PAGE_SIZE = 100;
const MAX_ROWS = 1000;

/**
 * The badge colour of each state, in the order of display. A silent reader has stopped reporting, an applying one
 * hasn't yet accepted or rejected its configuration, and a leaving one was stopped on request.
 * @type {Record<string, string>}
 */
const TONES = { rejected: 'danger', silent: 'warn', applying: 'accent', accepted: 'ok', leaving: '' };

/** @type {Record<string, string>} */
const VERBS = { accepted: 'Running', rejected: 'Rejected' };
const COLUMNS = ['Reader', 'Reads', 'Identity', 'Revision', 'State'];

/** Returns a badge with a reader's state, and its reason for a rejection. @param {Reader} reader */
export function readerBadge({ state, reason, exitStatus, import: importState }) {
  if (importState) return badge(importState, `${IMPORT_STATES[importState]?.tone ?? ''} dot`);
  return badge(reason ? `${state}: ${rejectionReason({ reason, exitStatus })}` : state, `${TONES[state] ?? ''} dot`);
}

/**
 * Sorts readers by state, failures first. Within a state, readers of a candidate come first.
 * @param {Reader[]} readers
 */
export function sortByUrgency(readers) {
  const states = Object.keys(TONES);
  const imports = Object.keys(IMPORT_STATES);
  return [...readers].sort((a, b) => {
    const byState = states.indexOf(a.state) - states.indexOf(b.state);
    const byImport = imports.indexOf(a.import ?? '') - imports.indexOf(b.import ?? '');
    return byState || byImport || Number(b.candidate ?? false) - Number(a.candidate ?? false);
  });
}

/**
 * Returns a list of readers that polls for updates. With a channel, the rows are short enough for a side column.
 * @param {ViewScope} viewScope
 * @param {{prefix: string, channel?: string}} selection
 */
export function readerList(viewScope, selection) {
  const { namespace, signal } = viewScope;
  const short = Boolean(selection.channel);
  const status = h('div', { role: 'status' }, loading());
  const content = h('div', { class: 'paged' });
  const query = { ...selection, state: '', limit: PAGE_SIZE };
  let drawnState = '';
  const load = () => runWithStatus(status, async () => {
    const sentQuery = JSON.stringify(query);
    /** @type {Readers} */
    const page = await get(`readers/${namespace}`, query, signal).catch((error) => {
      drawnState = '';
      refill(content); // Clear the list, so that old states aren't mistaken for current ones.
      throw error;
    });
    // Compare ages in whole minutes, so that not every poll redraws the list.
    const newState = sentQuery + JSON.stringify(page,
      (name, value) => (name === 'ageMillis' ? Math.floor(value / 60_000) : value));
    // Drop the response if the user has changed the filter in the meantime.
    if (sentQuery !== JSON.stringify(query) || newState === drawnState) return;
    // The node doesn't count the importers by their import's state, so the groups must have them all.
    const mayLackImporters = page.matching > page.readers.length && page.readers.some((r) => r.kind === 'importer');
    if (mayLackImporters && query.limit < MAX_ROWS) {
      query.limit = MAX_ROWS;
      return;
    }
    const prefixScope = { ...viewScope, path: selection.prefix };
    const [channels, releases] = page.readers.some(({ channel }) => channel)
      ? await Promise.all([listChannels(prefixScope), listReleases(prefixScope)])
      : [[], []];
    if (sentQuery !== JSON.stringify(query)) return;
    drawnState = newState;
    refill(content, draw(page, (reader) => groupHeading(reader, channels, releases, short)));
  });

  /** Returns a click handler that changes the query and reloads. @param {Partial<typeof query>} change */
  const changeQuery = (change) => () => {
    Object.assign(query, change);
    load();
  };

  /**
   * Draws the state filters and the groups. `matching` counts all readers that match, and `readers` has the first of
   * them. `incomplete` says why some may be missing. `headingOf` returns a reader's heading.
   * @param {Readers} page
   * @param {(reader: Reader) => string} headingOf
   */
  function draw({ incomplete, counts, matching, readers }, headingOf) {
    /** @type {Map<string, Reader[]>} */
    const groups = new Map();
    for (const reader of sortByUrgency(readers)) {
      const heading = headingOf(reader);
      const members = groups.get(heading) ?? [];
      members.push(reader);
      groups.set(heading, members);
    }
    const states = Object.keys(TONES).filter((state) => counts[state] > 0 || state === query.state);
    return [
      states.length > 0 && h('div', { class: 'row reader-note' }, states.map((state) => h('button', {
        'type': 'button', 'class': 'chip', 'aria-pressed': String(state === query.state),
        'onclick': changeQuery({ state: state === query.state ? '' : state }),
      }, `${counts[state]} ${state}`))),
      !short && readers.length > 0 && h('div', { 'class': 'reader columns small muted', 'aria-hidden': 'true' },
        COLUMNS.map((name) => h('span', {}, name))),
      ...[...groups].flatMap(([title, members]) => [
        h('p', { class: 'reader-group row spread' },
          h('strong', {}, title), h('span', { class: 'muted' }, count(members.length, 'reader'))),
        h('ul', { 'class': 'rows', 'aria-label': title }, members.map((reader) => row(reader, short))),
      ]),
      states.length === 0 && h('p', { class: 'reader-note muted' }, 'No reader has reported in the last 10 minutes.'),
      matching > readers.length && h('p', { class: 'reader-note row spread muted small' },
        `The first ${readers.length} of ${matching}, by name.`,
        query.limit < MAX_ROWS && button('Show more', changeQuery({ limit: MAX_ROWS }), 'quiet')),
      incomplete && h('p', { class: 'reader-note muted small' }, `Readers may be missing: ${incomplete}.`),
    ];
  }
  poll(signal, POLL_MS, load);
  return h('div', {}, status, content);
}

/**
 * Returns the heading of a reader's group, such as "Running v42".
 * @param {Reader} reader
 * @param {Channel[]} channels
 * @param {Release[]} releases
 * @param {boolean} short
 */
function groupHeading(reader, channels, releases, short) {
  if (!reader.channel) return 'Without a channel: the stored keys, or a named release';
  const channel = channels.find(({ name }) => name === reader.channel);
  const release = releaseOf(reader, channel, releases);
  const verdict = reader.state === 'applying' || !release
    ? 'No verdict on their release yet'
    : `${VERBS[reader.state] ?? 'Last seen with'} ${release}`;
  const heading = IMPORT_STATES[reader.import ?? '']?.heading ?? verdict;
  return short ? heading : `${heading} · channel ${reader.channel}`;
}

/**
 * Names the release that a reader has, or else its revision. A reader's report has a revision but no release name, so
 * this looks for the release with that revision.
 * @param {Reader} reader @param {Channel | undefined} channel @param {Release[]} releases
 */
function releaseOf(reader, channel, releases) {
  const { revision, candidate } = reader;
  const { stable, stableSince = Infinity, previous, rollout } = channel ?? {};
  const matching = releases.filter((release) => release.revision === revision).map(({ name }) => name);
  // Several releases can have the same revision, so try the likeliest first.
  for (const name of [candidate && rollout?.release, stable, rollout?.release, previous]) {
    if (name && matching.includes(name)) return name;
  }
  // Then try the channel's other releases with generated names, such as prod-r41.
  const generated = matching.find((name) => name.startsWith(`${reader.channel}-r`));
  if (generated) return generated;
  if (!revision) return undefined;
  // A reader of the stable release may report a later revision with equal content. So any revision from `stableSince`
  // on, when the stable release last changed, means that release.
  return revision >= stableSince ? stable : `revision ${revision}`;
}

/**
 * Draws one reader. A short row has only its name, remarks and state.
 * @param {Reader} reader
 * @param {boolean} short
 */
function row(reader, short) {
  const { name, identity, state, revision, ageMillis, candidate, layers, keys, pods, kind, failsOnStable } = reader;
  const command = describeCommand(reader);
  const remarks = [
    kind === 'export' && 'export',
    failsOnStable && 'fails on stable',
    ['silent', 'leaving'].includes(state) && `last seen ${ago(new Date(Date.now() - ageMillis).toISOString())}`,
    reader.warning && `Warning: ${reader.warning}`,
    pods && `Pods: ${pods.join(', ')}`,
  ];
  const layerNames = layers?.map((layer) => layer || 'the whole namespace');
  const reads = [layerNames?.join(' + '), keys?.join(', ')].filter(Boolean).join(' · ');
  return h('li', { class: short ? 'reader short' : 'reader' },
    h('span', {},
      h('span', { class: 'mono' }, name), candidate && h('span', { class: 'small candidate' }, ' candidate'),
      h('div', { class: 'small muted' }, remarks.filter(Boolean).join(' · ')),
      command && h('div', { class: 'small muted' }, 'To see why: ', h('code', {}, command))),
    !short && [reads, identity, revision].map((text) => h('span', { class: 'small muted' }, bidiText(text))),
    readerBadge(reader));
}
