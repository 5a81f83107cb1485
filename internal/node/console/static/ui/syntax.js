// Colours one line at a time. The parts always add up to the line, so a wrong guess changes only a colour.
import { h } from '../lib/dom.js';

const MAX_LINE = 2000;
const QUOTED = String.raw`"(?:[^"\\]|\\.)*"`;
const LITERAL = String.raw`(?:-?\d[\d.eE+-]*|true|false|null)`;

/**
 * A pattern for each syntax, whose group names select CSS classes. In `port: 80 # web`, port is a `name`, 80 a
 * `literal`, and the rest a `comment`. Other quoted text is a `string`.
 */
const GRAMMARS = {
  json: RegExp(String.raw`(?<name>${QUOTED}(?=\s*:))|(?<string>${QUOTED})|(?<literal>${LITERAL})`, 'g'),
  yaml: RegExp(String.raw`(?<comment>(?<!\S)#.*)|(?<name>(?<![^\s{])[\w./-]+(?=:(?:\s|$)))` +
    String.raw`|(?<string>${QUOTED}|'[^']*')|(?<literal>(?<=[\s[])${LITERAL}(?=\s*(?:$|[#,\]}])))`, 'g'),
  properties: RegExp(
    String.raw`(?<comment>^\s*[#;].*)|(?<name>^\s*[\w.-]+(?=\s*=)|^\[.*\])|(?<string>${QUOTED})|(?<literal>(?<== ?)${LITERAL}$)`, 'g'),
};

/** @param {string} type a media type, or the name of a syntax */
function grammarOf(type) {
  if (/(^|[/+])json\s*(;|$)/i.test(type)) return GRAMMARS.json;
  if (/yaml/i.test(type)) return GRAMMARS.yaml;
  return /properties|toml|dotenv/i.test(type) ? GRAMMARS.properties : undefined;
}

/** Splits a line into plain strings and coloured elements. @param {string} line @param {string} type */
export function highlight(line, type) {
  const grammar = grammarOf(type);
  if (!grammar || line.length > MAX_LINE) return [line];
  const parts = [];
  let at = 0;
  for (const { 0: text, index, groups = {} } of line.matchAll(grammar)) {
    parts.push(line.slice(at, index),
      h('span', { class: `syntax-${Object.keys(groups).find((name) => groups[name])}` }, text));
    at = index + text.length;
  }
  return [...parts, line.slice(at)];
}
