// Compares texts by line or word, and merges them by line.

/**
 * Indexes of two lines shown side by side; -1 is no line.
 * @typedef {{left: number, right: number, same: boolean}} Row
 */

/** Replaces the items from `start` up to `end` with `text`. @typedef {{start: number, end: number, text: string}} Splice */

/** Beyond this many added and removed lines, the differing middle is paired by position. */
const MAX_EDITS = 1000;
const MAX_WORD_EDITS = 200;

/** Splits text into lines that keep their endings. @param {string} text @returns {string[]} */
export const splitLines = (text) => text.match(/[^\r\n]*(?:\r\n?|\n)|[^\r\n]+/g) ?? [];

/** Counts the equal items at the start and at the end. @param {ArrayLike<string>} a @param {ArrayLike<string>} b */
function commonEnds(a, b) {
  const limit = Math.min(a.length, b.length);
  let head = 0;
  let tail = 0;
  while (head < limit && a[head] === b[head]) head++;
  while (head + tail < limit && a[a.length - 1 - tail] === b[b.length - 1 - tail]) tail++;
  return { head, tail };
}

/** Returns rows that hold every line of a and b once, in order. @param {string[]} a @param {string[]} b */
export function align(a, b, maxEdits = MAX_EDITS) {
  /** @type {Row[]} */
  const rows = [];
  let x = 0;
  let y = 0;
  /**
   * Adds rows up to line toX of a and line toY of b, pairing the lines by position.
   * @param {number} toX
   * @param {number} toY
   */
  function advance(toX, toY) {
    while (x < toX || y < toY) {
      const left = x < toX ? x++ : -1;
      const right = y < toY ? y++ : -1;
      rows.push({ left, right, same: a[left] === b[right] });
    }
  }
  const { head, tail } = commonEnds(a, b);
  for (const run of commonRuns(a.slice(head, a.length - tail), b.slice(head, b.length - tail), maxEdits)) {
    advance(head + run.x, head + run.y);
  }
  advance(a.length - tail, b.length - tail);
  advance(a.length, b.length);
  return rows;
}

/**
 * Splits two lines into pairs of parts. Pairs at even indexes are equal, and the others differ. For example, "a: 1"
 * and "a: 2" give [['a: ', 'a: '], ['1', '2']].
 * @param {string} line
 * @param {string} other
 */
export function compareWords(line, other) {
  const [a, b] = [line, other].map((text) => text.match(/[\p{L}\p{M}\p{N}]+|./gsu) ?? []);
  const parts = [['', '']];
  for (const { left, right, same } of align(a, b, MAX_WORD_EDITS)) {
    // With an odd number of pairs, the last pair holds equal text. Start a new pair if this word is of the other
    // kind.
    if (same !== (parts.length % 2 === 1)) parts.push(['', '']);
    parts[parts.length - 1][0] += a[left] ?? '';
    parts[parts.length - 1][1] += b[right] ?? '';
  }
  return parts;
}

/**
 * The start of a run of equal lines, at index x of one text and y of the other.
 * @typedef {{x: number, y: number, previous?: Run}} Run
 */

/**
 * Finds where the runs of equal lines start, by Myers's algorithm. It returns no runs if the texts need more than
 * maxEdits edits.
 * @param {string[]} a
 * @param {string[]} b
 * @param {number} maxEdits
 */
function commonRuns(a, b, maxEdits) {
  /** The furthest path on each diagonal x - y. @type {Map<number, {x: number, run?: Run}>} */
  const paths = new Map();
  for (let edits = 0; edits <= maxEdits; edits++) {
    for (let k = -edits; k <= edits; k += 2) {
      const above = paths.get(k + 1) ?? { x: 0 };
      const left = paths.get(k - 1);
      // Extend the neighbouring path that gets further: `left` by removing a line of a, or `above` by adding a line
      // of b.
      let { x, run } = left && left.x >= above.x ? { x: left.x + 1, run: left.run } : above;
      if (x < a.length && a[x] === b[x - k]) run = { x, y: x - k, previous: run };
      while (x < a.length && a[x] === b[x - k]) x++;
      paths.set(k, { x, run });
      if (x < a.length || x - k < b.length) continue;
      // This path has reached the end of both texts. Its runs are linked from last to first.
      const runs = [];
      for (; run; run = run.previous) runs.unshift(run);
      return runs;
    }
  }
  return [];
}

/**
 * Returns the edits that turn base into other. Each hunk replaces the lines of base from `start` up to `end`
 * (exclusive) with `text`.
 * @param {string[]} base
 * @param {string[]} other
 */
function hunks(base, other) {
  /** @type {Splice[]} */
  const found = [];
  let at = 0;
  for (const { left, right, same } of align(base, other)) {
    if (!same && found.at(-1)?.end !== at) found.push({ start: at, end: at, text: '' });
    if (left >= 0) at++;
    if (same) continue;
    const hunk = found[found.length - 1];
    hunk.end = at;
    hunk.text += other[right] ?? '';
  }
  return found;
}

/**
 * Returns the splices that turn base into other. They have only the changed characters, and none of the text between
 * two changes of a line or of adjacent lines.
 * @param {string} base @param {string} other
 */
export function splicesBetween(base, other) {
  const lines = splitLines(base);
  const offsets = [0];
  for (const line of lines) offsets.push(offsets[offsets.length - 1] + line.length);
  return hunks(lines, splitLines(other)).flatMap((hunk) => {
    let end = offsets[hunk.start];
    return compareWords(base.slice(end, offsets[hunk.end]), hunk.text).flatMap(([old, text]) => {
      end += old.length;
      const { head, tail } = commonEnds(old, text);
      if (old === text) return [];
      return { start: end - old.length + head, end: end - tail, text: text.slice(head, text.length - tail) };
    });
  });
}

/** Applies ordered splices to a text, or hunks to its lines. @param {string | string[]} base @param {Splice[]} splices */
export function applySplices(base, splices) {
  const kept = (/** @type {number} */ i) => base.slice(splices[i - 1]?.end ?? 0, splices[i]?.start);
  return [...splices.flatMap(({ text }, i) => [kept(i), text]), kept(splices.length)].flat().join('');
}

/**
 * Strips the parts of a line that depend on its position in a list: a trailing comma, and digits in its name.
 * @param {string} line
 */
const withoutPosition = (line) =>
  line.trim().replace(/,$/, '').replace(/^[^=:]*(?=[=:])/, (name) => name.replace(/\d+/g, ''));

/**
 * Reports whether an edit moves a unique line, as sorting does.
 * @param {string[]} lines
 * @param {ReturnType<typeof hunks>} edit
 */
function movesLines(lines, edit) {
  /** The position of each line, or -1 if it repeats. @type {Map<string, number>} */
  const positions = new Map();
  for (const [i, line] of lines.map(withoutPosition).entries()) positions.set(line, positions.has(line) ? -1 : i);
  positions.delete('');
  // For each line, the hunk that replaces it, if any.
  const removers = Array(lines.length);
  for (const hunk of edit) removers.fill(hunk, hunk.start, hunk.end);
  // A line has moved if one hunk adds it and another hunk removes it.
  return edit.some((hunk) => splitLines(hunk.text).some((line) => {
    const remover = removers[positions.get(withoutPosition(line)) ?? -1];
    return remover !== undefined && remover !== hunk;
  }));
}

/**
 * Merges two edits of one text (a three-way merge). Returns undefined if they change the same or adjacent lines, unless
 * both make the same change there.
 * It also returns undefined if one edit moves lines, because the other edit might then change the wrong list item.
 * @param {string} base
 * @param {string} mine
 * @param {string} theirs
 */
export function merge(base, mine, theirs) {
  const lines = splitLines(base);
  const edits = [mine, theirs].map((text) => hunks(lines, splitLines(text)));
  if (edits.some((edit) => movesLines(lines, edit))) return undefined;
  const distinct = new Map(edits.flat().map((hunk) => [JSON.stringify(hunk), hunk]));
  const all = [...distinct.values()].sort((p, q) => p.start - q.start);
  return all.some((hunk, i) => i > 0 && hunk.start <= all[i - 1].end) ? undefined : applySplices(lines, all);
}
