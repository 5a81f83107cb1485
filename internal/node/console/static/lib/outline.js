// Finds where each field of a configuration file stands in its text. It doesn't interpret values: the node (the
// server) parses, checks and merges files.
//
// A field is named by a JSON pointer: /db/port is `port` inside `db`, /hosts/0 is the first item of `hosts`, and ''
// is the root. Its Span has three offsets:
//
//   {"port": 5432}
//    ^       ^   ^
//    start   from to
//
// So text.slice(from, to) is the value, and text.slice(start, to) is the name with the value. As in YAML, "flow"
// means written between brackets, like {a: [1, 2]}, and "block" means structured by indentation.

/** @typedef {'json' | 'yaml' | 'toml' | 'properties' | 'dotenv'} Syntax */
/**
 * The location of a field, as offsets in a text whose lines end in LF.
 * @typedef {object} Span
 * @property {string} name as written; empty for a list's item and for the root
 * @property {number} start where the name or item starts
 * @property {number} from where the value starts; in block YAML, right after the colon
 * @property {number} to where the value ends
 */
/** Spans by JSON pointer, or by plain name in properties and dotenv files. @typedef {Map<string, Span>} Outline */

/** Fields that are nested more deeply get no span. */
const MAX_DEPTH = 64;
/** A string in double quotes with backslash escapes, or in single quotes with '' for a quote. */
const QUOTED = String.raw`"[^"\\]*(?:\\[^][^"\\]*)*"|'[^']*(?:''[^']*)*'`;
// A multi-line string of TOML: """text""" or '''text'''. The text may end in one or two quotes, hence {3,5}.
const TRIPLE_QUOTED = String.raw`"""(?:[^\\]|\\[^])*?"{3,5}|'''[^]*?'{3,5}`;

// The next three patterns split a text into tokens for readFlow. Each matches one token, and sets group 1 for
// white space or a comment.
//
// A JSON token is a string, a bare word such as 12 or true, or one character of punctuation.
const JSON_TOKEN = RegExp(String.raw`(\s+|//.*|/\*[^]*?\*/)|${QUOTED}|[^\s{}[\],:/]+|.`, 'y');
// A token of flow YAML is a string, punctuation, or an unquoted value. That value may have spaces and colons inside
// it: [New York, 10:30] has the two values `New York` and `10:30`.
const FLOW_TOKEN = RegExp(
  String.raw`(\s+|#.*)|${TRIPLE_QUOTED}|${QUOTED}|[{}[\],:]|(?:[^\s{}[\],:]+|:(?![\s{}[\],])| +(?![\s#{}[\],:]))+`,
  'y');
// A TOML token is a multi-line string, punctuation, or a run of words, strings and dots, such as db."max size" or
// 1.5. A space between digits doesn't end the run, so that 1979-05-27 07:32:00 is one token.
const TOML_TOKEN = RegExp(
  String.raw`(\s+|#.*)|${TRIPLE_QUOTED}|[{}[\],=]|(?:${QUOTED}|[ \t]*\.[ \t]*|[^\s{}[\],=#"'.]+|(?<=\d) (?=\d))+`, 'y');

// Matches one part of a dotted name: db."max size" has the parts db and "max size".
const TOML_NAME = RegExp(String.raw`${QUOTED}|[\w-]+`, 'g');
// Matches `port:` or `"my port":` at the start of a text, and captures the name. White space or the end must follow
// the colon, so http://host is no name. An unquoted name can't contain a comment, or start with a bracket or one of
// #|>&!.
const YAML_NAME = RegExp(String.raw`^(${QUOTED}|[^\s"'{[#|>&!](?:(?! #).){0,1024}?) *:(?=\s|$)`);
/** Matches a quoted YAML value, or a plain value up to a comment or the end of its line. */
const SCALAR = RegExp(String.raw`${TRIPLE_QUOTED}|${QUOTED}|.*?(?=[ \t]#|$)`, 'my');

/** Splits a JSON pointer into unescaped names: /db/a~1b gives ['db', 'a/b']. @param {string} pointer */
export const namesOf = (pointer) =>
  pointer.split('/').slice(1).map((name) => name.replaceAll('~1', '/').replaceAll('~0', '~'));

/** Returns the pointer of a field's parent: /db for /db/port, and '' for /db. @param {string} pointer */
export const parentOf = (pointer) => pointer.slice(0, Math.max(0, pointer.lastIndexOf('/')));

/** Returns the line of an offset, from 1. @param {string} text @param {number} offset */
export function lineAt(text, offset) {
  let line = 1;
  for (let at = text.indexOf('\n'); at >= 0 && at < offset; at = text.indexOf('\n', at + 1)) line++;
  return line;
}

/**
 * Returns the offset of the first character of the line that holds `offset`.
 * @param {string} text
 * @param {number} offset
 */
export const lineStart = (text, offset) => (offset ? text.lastIndexOf('\n', offset - 1) + 1 : 0);

/**
 * Returns the offset of the next LF at or after `offset`, or else the text's length.
 * @param {string} text
 * @param {number} offset
 */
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
  else if (syntax === 'yaml') readYAML(text, root, spans);
  else readTOML(text, spans);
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

/**
 * Appends a dotted name to a JSON pointer: /db and pool.size give /db/pool/size.
 * @param {string} parent
 * @param {string} name with dots, as TOML writes it
 */
const dottedPointer = (parent, name) =>
  (name.match(TOML_NAME) ?? []).reduce((pointer, part) => pointerTo(pointer, part), parent);

/**
 * Records a field's span, unless it is deeper than MAX_DEPTH, or repeats an earlier field.
 * @param {Outline} spans
 * @param {string} pointer
 * @param {Span} span
 */
function addSpan(spans, pointer, span) {
  const depth = pointer.split('/').length - 1;
  if (depth <= MAX_DEPTH && !spans.has(pointer)) spans.set(pointer, span);
}

/**
 * Matches a pattern with the y flag exactly at the offset `at`.
 * @param {RegExp} sticky
 * @param {string} text
 * @param {number} at
 */
function matchAt(sticky, text, at) {
  sticky.lastIndex = at;
  return sticky.exec(text);
}

/**
 * Reads the JSON, TOML or flow YAML value at the offset `at`, and returns where it ends. `pointer` and `outerSpan` are
 * the pointer and span of the field that has this value. It updates `outerSpan`, and adds a span for each nested field.
 *
 * The loop reads one token at a time. For {"a": [7]} at the root:
 *
 *   {     is the root's value, and pushes the root on `enclosing`
 *   "a"   adds the span /a, which becomes `awaitingValue`
 *   [     is the value of /a, and pushes /a
 *   7     adds the span /a/0, and is also its value
 *   ] }   each pop a field, and set where its value ends
 * @param {string} text
 * @param {number} at
 * @param {string} pointer
 * @param {Span} outerSpan
 * @param {Outline} spans
 */
function readFlow(text, at, pointer, outerSpan, spans, tokens = FLOW_TOKEN) {
  /**
   * The fields whose brackets are still open, outermost first. `items` counts a list's items so far, and is undefined
   * for an object.
   * @type {{pointer: string, span: Span, items?: number}[]}
   */
  const enclosing = [];
  /**
   * The field whose value comes next. It is undefined between members.
   * @type {{pointer: string, span: Span} | undefined}
   */
  let awaitingValue = { pointer, span: outerSpan };
  const nameSeparator = tokens === TOML_TOKEN ? '=' : ':';
  const childPointer = tokens === TOML_TOKEN ? dottedPointer : pointerTo;
  while (enclosing.length <= MAX_DEPTH) {
    const match = matchAt(tokens, text, at);
    if (!match) break;
    const [token, spaceOrComment] = match;
    const start = at;
    const parent = enclosing.at(-1);
    at += token.length;
    // A comma ends a member even if the member has no value, as in YAML's {a, b}.
    if (token === ',') awaitingValue = undefined;
    if (spaceOrComment || token === ',' || token === nameSeparator) continue;
    if (token === '}' || token === ']') {
      if (parent) parent.span.to = at;
      enclosing.pop();
      awaitingValue = undefined;
    } else {
      // This token starts a member. In an object it is the member's name, and in a list it is already the value.
      if (parent && !awaitingValue) {
        const name = parent.items === undefined ? token : '';
        const span = { name, start, from: at, to: at };
        awaitingValue = { pointer: childPointer(parent.pointer, name || String(parent.items)), span };
        if (parent.items !== undefined) parent.items++;
        addSpan(spans, awaitingValue.pointer, span);
        if (name) continue;
      }
      if (!awaitingValue) break;
      // The token is a value, or a value's opening bracket, so the value starts here. The exception is the outermost
      // value of a named field or item: it keeps the caller's `from`, which in block YAML is right after the colon.
      if (parent || !pointer) awaitingValue.span.from = start;
      awaitingValue.span.to = at;
      if (token === '{' || token === '[') enclosing.push({ ...awaitingValue, items: token === '[' ? 0 : undefined });
      awaitingValue = undefined;
    }
    // With no bracket left open, the outermost value is complete.
    if (enclosing.length === 0) break;
  }
  return at;
}

/**
 * Adds the spans of a YAML text. It reads line by line, and keeps a stack of the fields that enclose the current
 * line. A line either starts fields, or continues the value of the innermost field:
 *
 *   db:           pushes /db, which has no value on this line, so deeper lines are its members
 *     note: |     pushes /db/note, whose value has begun, so deeper lines continue it
 *       a: b      is only text, and extends /db/note and /db
 *   hosts:        pops both, and pushes /hosts
 *   - name: x     pushes /hosts/0 and then /hosts/0/name
 * @param {string} text
 * @param {Span} root
 * @param {Outline} spans
 */
function readYAML(text, root, spans) {
  // For each field, `column` is the column of its name or dash, and `items` counts its list items so far.
  // `firstValueChar` is the first character of its value, such as | above, or '' if no value has begun.
  const enclosing = [{ pointer: '', span: root, column: -1, items: 0, firstValueChar: '' }];
  const innermost = () => enclosing[enclosing.length - 1];
  /**
   * Closes the fields that end before this column, and opens a new field.
   * @param {string} name empty for an item
   * @param {number} column
   * @param {number} start
   * @param {number} from
   */
  function pushField(name, column, start, from) {
    // Pop the fields that are indented at least as far as the new one. The exception is an item in the same column as
    // a named field, like the dash below `hosts:` above: that field is the item's parent.
    while (innermost().column > column || (innermost().column === column && (name || !innermost().span.name))) {
      enclosing.pop();
    }
    // A field beyond MAX_DEPTH counts as part of its parent's value.
    if (enclosing.length > MAX_DEPTH) return;
    const pointer = pointerTo(innermost().pointer, name || String(innermost().items++));
    const span = { name, start, from, to: from };
    addSpan(spans, pointer, span);
    enclosing.push({ pointer, span, column, items: 0, firstValueChar: '' });
  }

  /**
   * Opens the fields that start on a line: "- - a: 1" has two items and a name. Returns the offset after them.
   * @param {string} line @param {number} lineFrom the line's offset @param {number} column of its first character
   */
  function pushFieldsOf(line, lineFrom, column) {
    for (;;) {
      const dash = /^-( +|$)/.exec(line.slice(column));
      if (!dash) break;
      pushField('', column, lineFrom + column, lineFrom + column + 1);
      column += dash[0].length;
    }
    const start = lineFrom + column;
    const match = YAML_NAME.exec(line.slice(column));
    if (!match) return start;
    const afterColon = start + match[0].length;
    pushField(match[1], column, start, afterColon);
    return afterColon;
  }

  for (let lineFrom = 0, lineTo; lineFrom < text.length; lineFrom = lineTo + 1) {
    lineTo = lineEnd(text, lineFrom);
    const line = text.slice(lineFrom, lineTo);
    const column = line.search(/\S/);
    if (column < 0) continue;
    // A document marker (--- or ...) closes every field but the root.
    if (/^(---|\.\.\.)(\s|$)/.test(line)) {
      enclosing.length = 1;
      continue;
    }
    const continuesValue = innermost().firstValueChar && column > innermost().column;
    // Skip comments. Within a block of text (| or >), a # is content.
    const inTextBlock = continuesValue && /[|>]/.test(innermost().firstValueChar);
    if (line[column] === '#' && !inTextBlock) continue;

    // A continuation line belongs to the value as a whole.
    let valueEnd = lineTo;
    if (!continuesValue) {
      const valueFrom = pushFieldsOf(line, lineFrom, column);
      const value = readYAMLValue(text, valueFrom, innermost(), spans);
      innermost().firstValueChar = value.firstChar;
      valueEnd = value.end;
      // A value in brackets or quotes may have run over several lines, so resume after its last line.
      lineTo = lineEnd(text, valueEnd);
    }
    for (const { span } of enclosing) span.to = valueEnd;
  }
}

/**
 * Reads the value after a field's colon or dash. Returns its first character, or '' if the line has no value, and
 * where it ends.
 * @param {string} text @param {number} from @param {{pointer: string, span: Span}} field @param {Outline} spans
 */
function readYAMLValue(text, from, { pointer, span }, spans) {
  const restOfLine = text.slice(from, lineEnd(text, from));
  // Skip anchors and tags, such as &a or !!str, to find the value's first character.
  const [skipped, tags = ''] = /^((?:\s*[&!]\S*)*)\s*/.exec(restOfLine) ?? [''];
  const firstChar = restOfLine.charAt(skipped.length);
  if (firstChar === '' || firstChar === '#') return { firstChar: '', end: from + tags.length };

  const at = from + skipped.length;
  if (firstChar === '{' || firstChar === '[') return { firstChar, end: readFlow(text, at, pointer, span, spans) };
  const scalar = matchAt(SCALAR, text, at)?.[0] ?? '';
  const withoutTrailingBlanks = scalar.replace(/(?<![ \t])[ \t]+$/, '');
  return { firstChar, end: at + withoutTrailingBlanks.length };
}

/**
 * Adds the spans of a TOML text. A header sets the table for the assignments below it: after [db], the line `port =
 * 1` is /db/port. Each [[hosts]] header starts another item of an array of tables: /hosts/0, then /hosts/1.
 * @param {string} text
 * @param {Outline} spans
 */
function readTOML(text, spans) {
  // Matches [table], [[array]] or "name =". It captures the second bracket, the header's name, and the field's name.
  const statement = /^[ \t]*(?:\[(\[)?(.+?)\]\]?|([\w"'-][^=\n]*)=[ \t]*)/gm;
  /** The number of items so far in each array of tables, by pointer. @type {Map<string, number>} */
  const lengths = new Map();
  /** @type {Table} */
  let table = { pointer: '', arrays: [] };
  for (let match; (match = statement.exec(text));) {
    const [, secondBracket, header, name = header] = match;
    /** @type {Span} */
    const span = { name: name.trim(), start: match.index, from: statement.lastIndex, to: statement.lastIndex };
    if (header) {
      table = openTable(span, Boolean(secondBracket), lengths, spans);
    } else {
      const pointer = dottedPointer(table.pointer, name);
      addSpan(spans, pointer, span);
      readFlow(text, span.from, pointer, span, spans, TOML_TOKEN);
    }
    // Each array of tables around this statement now extends to the statement's end.
    for (const array of table.arrays) array.to = span.to;
    // Continue after the value, because a line inside a multi-line value could look like a statement.
    statement.lastIndex = span.to;
  }
}

/** A TOML table, and the arrays of tables around it. @typedef {{pointer: string, arrays: Span[]}} Table */

/**
 * Adds the table of a header. `isItem` marks a [[header]], which appends an item to an array of tables. Within a
 * header, such an array's name stands for its last item: after two [[hosts]], [hosts.tls] is /hosts/1/tls.
 * @param {Span} span
 * @param {boolean} isItem
 * @param {Map<string, number>} lengths of the arrays so far
 * @param {Outline} spans
 * @returns {Table}
 */
function openTable(span, isItem, lengths, spans) {
  // One name beyond the limit is enough for addSpan to reject the table and its fields.
  const names = (span.name.match(TOML_NAME) ?? []).slice(0, MAX_DEPTH + 1);
  const arrays = [];
  let pointer = '';
  for (const [i, name] of names.entries()) {
    pointer = pointerTo(pointer, name);
    let length = lengths.get(pointer) ?? 0;
    if (isItem && i === names.length - 1) {
      if (length === 0) addSpan(spans, pointer, { ...span, from: span.start });
      length++;
      lengths.set(pointer, length);
    }
    // A name without items is a plain table, and needs no index.
    if (length === 0) continue;
    const array = spans.get(pointer);
    if (array) arrays.push(array);
    pointer += `/${length - 1}`;
  }
  addSpan(spans, pointer, span);
  return { pointer, arrays };
}

/** Adds the spans of a properties or dotenv text. @param {string} text @param {Syntax} syntax @param {Outline} spans */
function readAssignments(text, syntax, spans) {
  // Both patterns capture a name and its value.
  //
  // dotenv has `NAME=value` or `export NAME=value`. A value in quotes or backticks (\x60) may span lines. Any other
  // value ends at " #" or with its line.
  //
  // properties has `name=value`, `name: value` or `name value`, and comment lines that start with # or !. A backslash
  // escapes the next character, even a line break.
  const assignment = syntax === 'dotenv'
    ? RegExp(
      String.raw`^[ \t]*(?:export[ \t]+)?([^\s#=]+)[ \t]*=([ \t]*(?:${QUOTED}|\x60[^\x60]*\x60)(?:\\'|${QUOTED})*|.*?(?=[ \t]#|$))`, 'gm')
    : /^[ \t]*(?![#!])((?:\\.|[^\s\\=:])+)[ \t]*[=:]?[ \t]*((?:[^\\\n]+|\\[^])*)/gm;
  for (const { 0: whole, 1: name, 2: value, index } of text.matchAll(assignment)) {
    const to = index + whole.length;
    const plain = name.replace(/\\(.)/g, '$1');
    // In these formats, the last assignment wins.
    spans.set(plain, { name, start: index, from: to - value.length, to });
  }
  return spans;
}
