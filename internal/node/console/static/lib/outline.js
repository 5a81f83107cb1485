// Finds the offsets of a file's fields. It doesn't interpret values: the node parses, checks and merges files.

/** @typedef {'json' | 'yaml' | 'toml' | 'properties' | 'dotenv'} Syntax */
/**
 * The location of a field, as offsets in a text whose lines end in LF.
 * @typedef {object} Span
 * @property {string} name as written; empty for a list's item and for the root
 * @property {number} start where the name or item starts
 * @property {number} from where the value starts; in block YAML, right after the colon
 * @property {number} to where the value ends
 * @property {boolean} [flow] whether the field stands between brackets
 * @property {boolean} [repeated] whether the file has the field more than once
 * @property {boolean} [tables] in TOML, whether the field is an array of tables
 * @property {string} [table] in TOML, the pointer of the header above the field's line
 * @property {Span} [last] the value's last member
 */
/**
 * Spans by JSON pointer. In properties and dotenv files, the keys are plain names.
 * @typedef {Map<string, Span>} Outline
 */

/** Fields that are nested more deeply get no span. */
const MAX_DEPTH = 64;
/** A string in double quotes with backslash escapes, or in single quotes with '' for a quote. */
const QUOTED = String.raw`"[^"\\]*(?:\\[^][^"\\]*)*"|'[^']*(?:''[^']*)*'`;
const TRIPLE_QUOTED = String.raw`"""(?:[^\\]|\\[^])*?"{3,5}|'''[^]*?'{3,5}`;
/** Each of these three patterns matches one token. Group 1 is set for white space and comments. */
const JSON_TOKEN = RegExp(String.raw`(\s+|//.*|/\*[^]*?\*/)|${QUOTED}|[^\s{}[\],:/]+|.`, 'y');
const FLOW_TOKEN = RegExp(String.raw`(\s+|#.*)|${TRIPLE_QUOTED}|${QUOTED}|[{}[\],:]|(?:[^\s{}[\],:]+|:(?![\s{}[\],])| +(?![\s#{}[\],:]))+`, 'y');
const TOML_TOKEN = RegExp(String.raw`(\s+|#.*)|${TRIPLE_QUOTED}|[{}[\],=]|(?:${QUOTED}|[ \t]*\.[ \t]*|[^\s{}[\],=#"'.]+|(?<=\d) (?=\d))+`, 'y');
const TOML_NAME = RegExp(String.raw`${QUOTED}|[\w-]+`, 'g');
/** Matches "name:" at the start of a text, and captures the quoted or plain name. */
const YAML_NAME = RegExp(String.raw`^(${QUOTED}|[^\s"'{[#|>&!](?:(?! #).){0,1024}?) *:(?=\s|$)`);
/** Matches a quoted YAML value, or a plain value up to a comment or the end of its line. */
const SCALAR = RegExp(String.raw`${TRIPLE_QUOTED}|${QUOTED}|.*?(?=[ \t]#|$)`, 'my');
/** @type {[RegExp, Syntax][]} */
const FILE_NAMES = [[/\.jsonc?$/i, 'json'], [/\.ya?ml$/i, 'yaml'], [/\.toml$/i, 'toml'], [/\.properties$/i, 'properties'], [/\.env$|(^|\/)\.env\.[^/]*$/i, 'dotenv']];

/**
 * Returns the syntax in which the node parses a file, or undefined if the file has no fields.
 * @param {string} key
 * @param {string} [type]
 * @returns {Syntax | undefined}
 */
export function syntaxOf(key, type = '') {
  if (/[/+]json\s*(;|$)/i.test(type)) return 'json';
  return /[/+-]yaml\s*(;|$)/i.test(type) ? 'yaml' : FILE_NAMES.find(([name]) => name.test(key))?.[1];
}

/** Returns the names in a JSON pointer. @param {string} pointer */
export const namesOf = (pointer) => pointer.split('/').slice(1).map((name) => name.replaceAll('~1', '/').replaceAll('~0', '~'));

/** @param {string} pointer */
export const parentOf = (pointer) => pointer.slice(0, Math.max(0, pointer.lastIndexOf('/')));

/** Returns the line of an offset, from 1. @param {string} text @param {number} offset */
export function lineAt(text, offset) {
  let line = 1;
  for (let at = text.indexOf('\n'); at >= 0 && at < offset; at = text.indexOf('\n', at + 1)) line++;
  return line;
}

/** @param {string} text @param {number} offset */
export const lineStart = (text, offset) => (offset ? text.lastIndexOf('\n', offset - 1) + 1 : 0);

/** @param {string} text @param {number} offset */
export function lineEnd(text, offset) {
  const end = text.indexOf('\n', offset);
  return end < 0 ? text.length : end;
}

/**
 * Returns the span of a field, or else the span of its nearest ancestor.
 * @param {Outline} spans
 * @param {string} field
 */
export function nearestSpan(spans, field) {
  while (field && !spans.has(field)) field = parentOf(field);
  return spans.get(field);
}

/**
 * Returns the spans of all fields in a text, valid or not. For a duplicate field, the first wins, except in
 * properties and dotenv.
 * @param {string} text
 * @param {Syntax} syntax
 */
export function outline(text, syntax) {
  /** @type {Outline} */
  const spans = new Map();
  if (syntax === 'properties' || syntax === 'dotenv') return readAssignments(text, syntax, spans);
  const root = { name: '', start: 0, from: 0, to: 0 };
  spans.set('', root);
  if (syntax === 'json') readFlow(text, 0, '', root, spans, JSON_TOKEN);
  else (syntax === 'yaml' ? readYAML : readTOML)(text, root, spans);
  return spans;
}

/** Appends a name, which may be quoted, to a JSON pointer. @param {string} parent @param {string} name as written */
function pointerTo(parent, name) {
  let plain = name.startsWith("'") ? name.slice(1, -1).replaceAll("''", "'") : name;
  try {
    if (name.startsWith('"')) plain = JSON.parse(name);
  } catch {
    plain = name.slice(1, -1); // YAML has more escapes than JSON.
  }
  return `${parent}/${plain.replaceAll('~', '~0').replaceAll('/', '~1')}`;
}

/** @param {string} parent @param {string} name with dots, as TOML writes it */
const dottedPointer = (parent, name) => (name.match(TOML_NAME) ?? []).reduce((pointer, part) => pointerTo(pointer, part), parent);

/**
 * Records a field's span. For a duplicate, it marks the first span as repeated instead.
 * @param {Outline} spans
 * @param {string} pointer
 * @param {Span} span
 */
function addSpan(spans, pointer, span) {
  const first = spans.get(pointer);
  if (first) first.repeated = true;
  else spans.set(pointer, span);
}

/** @param {RegExp} sticky @param {string} text @param {number} at */
function matchAt(sticky, text, at) {
  sticky.lastIndex = at;
  return sticky.exec(text);
}

/**
 * Reads one value of JSON, TOML or flow YAML into owner, and returns where it ends.
 * @param {string} text @param {number} at @param {string} pointer @param {Span} owner @param {Outline} spans
 */
function readFlow(text, at, pointer, owner, spans, tokens = FLOW_TOKEN) {
  /**
   * The enclosing brackets. `items` counts a list's items, and is undefined for an object.
   * @type {{pointer: string, span: Span, items?: number}[]}
   */
  const open = [];
  /** The field whose value comes next. @type {{pointer: string, span: Span} | undefined} */
  let next = { pointer, span: owner };
  for (let match; open.length <= MAX_DEPTH && (match = matchAt(tokens, text, at));) {
    const [token, blank] = match;
    const start = at;
    const parent = open.at(-1);
    at += token.length;
    if (token === ',') next = undefined;
    if (blank || token === ',' || token === (tokens === TOML_TOKEN ? '=' : ':')) continue;
    if (token === '}' || token === ']') {
      if (parent) parent.span.to = at;
      open.pop();
      next = undefined;
    } else {
      // This token starts a member. In an object it is the member's name, and in a list it is already the value.
      if (parent && !next) {
        const name = parent.items === undefined ? token : '';
        const span = parent.span.last = { name, start, from: at, to: at, flow: true };
        next = { pointer: (tokens === TOML_TOKEN ? dottedPointer : pointerTo)(parent.pointer, parent.items === undefined ? name : String(parent.items++)), span };
        addSpan(spans, next.pointer, span);
        if (name) continue;
      }
      if (!next) break;
      // A named field outside all brackets keeps the `from` that the caller set.
      if (parent || !pointer) next.span.from = start;
      next.span.to = at;
      if (token === '{' || token === '[') open.push({ ...next, items: token === '[' ? 0 : undefined });
      next = undefined;
    }
    if (open.length === 0) break;
  }
  return at;
}

/**
 * Adds the spans of a YAML text, using indentation to find each field's parent.
 * @param {string} text
 * @param {Span} root
 * @param {Outline} spans
 */
function readYAML(text, root, spans) {
  // The stack of enclosing fields. `valueStart` is non-empty if more deeply indented lines continue the field's
  // value.
  const open = [{ pointer: '', span: root, column: -1, items: 0, valueStart: '' }];
  const top = () => open[open.length - 1];
  /**
   * Closes the fields that end before this column, and opens a new field.
   * @param {string} name empty for an item
   * @param {number} column
   * @param {number} start
   * @param {number} from
   */
  function enter(name, column, start, from) {
    // A list's dashes may have the same indentation as the name of its parent.
    while (top().column > column || (top().column === column && (name || !top().span.name))) open.pop();
    const pointer = pointerTo(top().pointer, name || String(top().items++));
    const span = top().span.last = { name, start, from, to: from };
    addSpan(spans, pointer, span);
    // Beyond MAX_DEPTH, the placeholder 'deep' makes further nesting count as part of this field's value.
    open.push({ pointer, span, column, items: 0, valueStart: open.length > MAX_DEPTH ? 'deep' : '' });
  }
  for (let start = 0, end; start < text.length; start = end + 1) {
    end = lineEnd(text, start);
    const line = text.slice(start, end);
    let column = line.search(/\S/);
    // A document marker (--- or ...) closes every field but the root.
    if (/^(---|\.\.\.)(\s|$)/.test(line)) {
      open.length = 1;
      continue;
    }
    const continues = top().valueStart && column > top().column;
    // Skip blank lines and comments. Within a block of text (| or >), a # is content.
    if (column < 0 || (line[column] === '#' && !(continues && /[|>]/.test(top().valueStart)))) continue;
    let to = end;
    if (!continues) {
      // Each leading dash opens a list item, so "- - a" opens two.
      for (let dash; !top().valueStart.startsWith('deep') && (dash = /^-( +|$)/.exec(line.slice(column))); column += dash[0].length) {
        enter('', column, start + column, start + column + 1);
      }
      const name = YAML_NAME.exec(line.slice(column));
      if (name) enter(name[1], column, start + column, start + (column += name[0].length));
      // Skip anchors and tags, such as &a or !!str, to find the value's first character.
      const [before, tags = ''] = /^((?:\s*[&!]\S*)*)\s*/.exec(line.slice(column)) ?? [''];
      const at = start + column + before.length;
      const first = at < end && text[at] !== '#' ? text[at] : '';
      top().valueStart = first;
      if (first === '{' || first === '[') to = readFlow(text, at, top().pointer, top().span, spans);
      else to = first ? at + (matchAt(SCALAR, text, at)?.[0].replace(/(?<![ \t])[ \t]+$/, '').length ?? 0) : start + column + tags.length;
      end = lineEnd(text, to);
    }
    // Every enclosing field extends to the end of this value.
    for (const { span } of open) span.to = to;
  }
}

/** Adds the spans of a TOML text. @param {string} text @param {Span} root @param {Outline} spans */
function readTOML(text, root, spans) {
  // Matches [table], [[array]] or "name =". It captures the second bracket, the header's name, and the field's name.
  const statement = /^[ \t]*(?:\[(\[)?(.+?)\]\]?|([\w"'-][^=\n]*)=[ \t]*)/gm;
  /** The number of items so far in each array of tables, by pointer. @type {Map<string, number>} */
  const lengths = new Map();
  /** @type {Table} */
  let table = { pointer: '', span: root, arrays: [] };
  for (let match; (match = statement.exec(text));) {
    const [, doubled, header, name = header] = match;
    /** @type {Span} */
    const span = { name: name.trim(), start: match.index, from: statement.lastIndex, to: statement.lastIndex };
    if (header) {
      table = openTable(span, Boolean(doubled), lengths, spans);
    } else {
      const pointer = dottedPointer(table.pointer, name);
      span.table = table.pointer;
      addSpan(spans, pointer, span);
      readFlow(text, span.from, pointer, span, spans, TOML_TOKEN);
      table.span.last = span;
    }
    for (const array of table.arrays) {
      array.to = span.to;
      array.last = span;
    }
    // Continue after the value, because a line inside a multi-line value could look like a statement.
    statement.lastIndex = span.to;
  }
}

/** A TOML table, and the arrays of tables around it. @typedef {{pointer: string, span: Span, arrays: Span[]}} Table */

/**
 * Adds the table of a header. In a header, the name of an array of tables stands for its last item.
 * @param {Span} span @param {boolean} isItem @param {Map<string, number>} lengths of the arrays so far @param {Outline} spans @returns {Table}
 */
function openTable(span, isItem, lengths, spans) {
  const names = (span.name.match(TOML_NAME) ?? []).slice(0, MAX_DEPTH);
  const arrays = [];
  let pointer = '';
  for (const [i, name] of names.entries()) {
    pointer = pointerTo(pointer, name);
    let length = lengths.get(pointer) ?? 0;
    if (isItem && i === names.length - 1) {
      if (length === 0) addSpan(spans, pointer, { ...span, from: span.start, tables: true });
      length++;
      lengths.set(pointer, length);
    }
    if (length === 0) continue;
    arrays.push(/** @type {Span} */ (spans.get(pointer)));
    pointer += `/${length - 1}`;
  }
  addSpan(spans, pointer, span);
  return { pointer, span, arrays };
}

/** Adds the spans of a properties or dotenv text. @param {string} text @param {Syntax} syntax @param {Outline} spans */
function readAssignments(text, syntax, spans) {
  // Both patterns capture a name and its value. A value can span lines: in quotes (dotenv), or after a backslash.
  const assignment = syntax === 'dotenv'
    ? RegExp(String.raw`^[ \t]*(?:export[ \t]+)?([^\s#=]+)[ \t]*=([ \t]*(?:${QUOTED}|\x60[^\x60]*\x60)(?:\\'|${QUOTED})*|.*?(?=[ \t]#|$))`, 'gm')
    : /^[ \t]*(?![#!])((?:\\.|[^\s\\=:])+)[ \t]*[=:]?[ \t]*((?:[^\\\n]+|\\[^])*)/gm;
  for (const { 0: whole, 1: name, 2: value, index } of text.matchAll(assignment)) {
    const to = index + whole.length;
    const plain = name.replace(/\\(.)/g, '$1');
    // In these formats, the last assignment wins.
    spans.set(plain, { name, start: index, from: to - value.length, to });
  }
  return spans;
}
