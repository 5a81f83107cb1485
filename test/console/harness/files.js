// Generates random configuration files in realistic styles. It is independent of the console's editing code.

export const FORMATS = { json: 'app.json', yaml: 'app.yaml', toml: 'app.toml', properties: 'app.properties', dotenv: 'app.env' };

const NAMES = ['host', 'port', 'url', 'pool', 'timeout', 'retries', 'enabled', 'level', 'max_size', 'user', 'path', 'schedule', 'greeting', 'ratio', 'mode', 'origins'];
const SECTIONS = ['db', 'server', 'cache', 'log', 'tls', 'http', 'auth', 'limits'];
const ODD_NAMES = ['a b', 'größe', 'x/y', 'api.example.com', '404', 'on'];
const TEXTS = ['localhost', 'db.prod.internal', 'https://example.com/a?b=c&d=e#top', '30s', 'info', '*/5 * * * *', '*.example.com', 'Hello, world', 'it\'s "fine"',
  'a # b', 'key: value', 'C:\\temp\\new', '${HOME}/data', 'Zoë 数据 ✅', 'e\u0301', '', ' padded ', '007', 'true', 'line one\nline two\n', '[x]', '{a}', 'a=b', 'R&D, *all*', '<b>bold</b>'];
const COMMENTS = ['see the runbook', 'was: 8', "don't change, ask ops", 'größer [später]', 'TODO "tune" *this*', 'pool = 4'];

/** A seeded random number generator. */
export class Dice {
  constructor(seed) {
    this.state = seed;
  }

  below(limit) {
    this.state = (Math.imul(this.state, 1664525) + 1013904223) >>> 0;
    return Math.floor(this.state / 2 ** 32 * limit);
  }

  chance = (percent) => this.below(100) < percent;
  pick = (list) => list[this.below(list.length)];
}

export function anyValue(dice) {
  const kind = dice.below(10);
  if (kind < 4) return dice.pick([dice.below(10), dice.below(65536), -1, 0.25]);
  if (kind < 5) return dice.chance(50);
  return kind < 9 ? dice.pick(TEXTS) : Array.from({ length: dice.below(4) }, () => dice.pick([...TEXTS.slice(0, 8), 80, 443]));
}

/** Returns a field with a `value` or nested `fields`. Its random `style` and comments survive edits, as in a real file. */
export const anyField = (dice, name, content = { value: anyValue(dice) }) => ({
  name, ...content, style: dice.below(100), comment: dice.chance(20) && dice.pick(COMMENTS), above: dice.chance(15) && dice.pick(COMMENTS), gap: dice.chance(15),
});

export function anyFields(dice, awkward, depth = 0) {
  const names = (list, most) => [...new Set(Array.from({ length: most }, () => dice.pick(list)))];
  return [
    ...names(awkward ? [...NAMES, ...ODD_NAMES] : NAMES, 1 + dice.below(5)).map((name) => anyField(dice, name)),
    ...names(SECTIONS, depth < 2 ? dice.below(4 - 2 * depth) : 0).map((name) => anyField(dice, name, { fields: anyFields(dice, awkward, depth + 1) })),
  ];
}

/** Returns random formatting options for one file. An `awkward` file also has anchors, or lists in rare notations. */
export const anyHabits = (dice, awkward) => ({
  awkward, indent: dice.pick([2, 2, 4]), minified: dice.chance(20), jsonc: dice.chance(15), marker: dice.chance(20), flushLists: dice.chance(30), exports: dice.chance(20),
  equals: dice.pick(['=', '=', ' = ', ': ']), header: dice.chance(40), ending: dice.pick(['\n', '\n', '\n', '\n', '\r\n', '\r\n', 'mixed']),
  bom: dice.chance(10), end: dice.pick(['\n', '\n', '\n', '\n', '', '\n\n\n']), blank: dice.pick(['', '', '', '  ']), trailing: dice.chance(10) ? ' ' : '',
});

const quoted = JSON.stringify;
const after = ({ comment }, mark = '#') => (comment ? ` ${mark} ${comment}` : '');
const before = ({ above, gap }, habits, pad = '', mark = '#') => [...gap ? [habits.blank] : [], ...above ? [`${pad}${mark} ${above}`] : []];

function json(fields, habits, pad = '') {
  const inner = pad + ' '.repeat(habits.indent);
  const value = (field) => (field.fields ? json(field.fields, habits, inner) : quoted(field.value, null, field.style < 50 && !habits.minified ? habits.indent : 0).replaceAll('\n', `\n${inner}`));
  if (habits.minified) return `{${fields.map((field) => `${quoted(field.name)}:${value(field)}`)}}`;
  return ['{', ...fields.flatMap((field, i) => [
    ...habits.jsonc ? before(field, habits, inner, '//') : [],
    `${inner}${quoted(field.name)}: ${value(field)}${i < fields.length - 1 ? ',' : ''}${habits.jsonc ? after(field, '//') : habits.trailing}`,
  ]), `${pad}}`].join('\n');
}

function yamlScalar(value, style, flow) {
  if (typeof value !== 'string') return String(value);
  const plain = /^[\p{L}$<]/u.test(value) && !/: | #|\n| $|^(true|on)$/.test(value) && !(flow && /[,?[\]{}]/.test(value));
  if (plain && style % 10 < 7) return value;
  return style % 2 && !value.includes('\n') ? `'${value.replaceAll("'", "''")}'` : quoted(value);
}

function yamlFlow({ fields, value, style }) {
  if (fields) return `{${fields.map((field) => `${yamlScalar(field.name, 0, true)}: ${yamlFlow(field)}`).join(', ')}}`;
  return Array.isArray(value) ? `[${value.map((item) => yamlScalar(item, style, true)).join(', ')}]` : yamlScalar(value, style, true);
}

/** Returns the lines of a YAML file. `anchors` has the anchors that earlier lines have defined. */
function yaml(fields, habits, pad = '', anchors = { scalar: [], object: [] }) {
  const inner = pad + ' '.repeat(habits.indent);
  return fields.flatMap((field) => {
    const { value, style } = field;
    const kind = field.fields ? 'object' : 'scalar';
    const anchor = habits.awkward && style % 4 === 0 && `${kind}${style}`;
    const alias = habits.awkward && style % 4 === 1 && anchors[kind].at(-1);
    const head = `${pad}${yamlScalar(field.name, 0)}:${anchor ? ` &${anchor}` : ''}`;
    let lines = [`${head} ${alias ? `*${alias}` : field.fields || Array.isArray(value) ? yamlFlow(field) : yamlScalar(value, style)}${after(field) || habits.trailing}`];
    if (field.fields?.length > 0 && style >= 8) lines = [head + after(field), ...alias ? [`${inner}<<: *${alias}`] : [], ...yaml(field.fields, habits, inner, anchors)];
    else if (Array.isArray(value) && value.length > 0 && style >= 35) lines = [head + after(field), ...value.map((item) => `${habits.flushLists ? pad : inner}- ${yamlScalar(item, style)}`)];
    else if (/^\S.*\n/.test(value) && style >= 20) lines = [`${head} ${habits.awkward && style > 70 ? '|+' : '|'}${after(field)}`, ...value.trimEnd().split('\n').map((line) => inner + line)];
    if (anchor) anchors[kind].push(anchor);
    return [...before(field, habits, pad), ...lines];
  });
}

const tomlName = (name) => (/^[\w-]+$/.test(name) ? name : quoted(name));

function tomlValue({ fields, value, style }, inline) {
  if (fields) return `{ ${fields.map((field) => `${tomlName(field.name)} = ${tomlValue(field, true)}`).join(', ')} }`;
  if (Array.isArray(value)) return style < 40 && !inline ? `[\n${value.map((item) => `  ${quoted(item)},\n`).join('')}]` : `[${value.map((item) => quoted(item)).join(', ')}]`;
  if (typeof value !== 'string') return String(value);
  if (value.includes('\n') && !inline) return `\x22""\n${value}\x22""`;
  return style % 4 === 0 && !/['\n]/.test(value) ? `'${value}'` : quoted(value);
}

/** Returns the lines of a TOML file. Each table is written with a header, with dotted keys or inline. */
function toml(fields, habits, path = []) {
  const headed = (field) => field.fields && field.style >= 30;
  const line = (field, prefix) => (field.fields?.length > 0 && field.style >= 12
    ? field.fields.flatMap((member) => line(member, `${prefix}${tomlName(field.name)}.`))
    : [...before(field, habits), `${prefix}${tomlName(field.name)}${habits.minified ? '=' : ' = '}${tomlValue(field)}${after(field) || habits.trailing}`]);
  return [...fields.filter((field) => !headed(field)).flatMap((field) => line(field, '')), ...fields.filter(headed).flatMap((field) => {
    const names = [...path, tomlName(field.name)];
    return ['', `[${names.join('.')}]${after(field)}`, ...toml(field.fields, habits, names)];
  })];
}

const leaves = (fields, join, prefix) => fields.flatMap((field) => {
  const name = prefix ? prefix + join + field.name : field.name;
  return field.fields ? leaves(field.fields, join, name) : [{ ...field, name }];
});

function properties(fields, habits) {
  const escaped = (value) => String(value).replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replace(/^ /, '\\ ');
  return leaves(fields, '.').flatMap((field) => {
    const { value, style } = field;
    const name = field.name.replaceAll(' ', '\\ ');
    const lines = Array.isArray(value) && style < (habits.awkward ? 80 : 25) ? value.map((item, i) => `${name}[${i}]${habits.equals}${escaped(item)}`)
      : [name + habits.equals + (Array.isArray(value) ? value.map(escaped).join(style % 2 ? ',' : ',\\\n    ') : escaped(value))];
    return [...before(field, habits, '', style % 10 ? '#' : '!'), ...lines];
  });
}

const dotenv = (fields, habits) => leaves(fields, '_').flatMap((field) => {
  const text = String(field.value);
  let value = field.style % 2 && !text.includes("'") ? `'${text}'` : quoted(text);
  if (field.style < 70 && !/[\s"'#\\]/.test(text)) value = text;
  return [...before(field, habits), `${habits.exports ? 'export ' : ''}${field.name.toUpperCase().replace(/\W/g, '_')}=${value}${after(field) || habits.trailing}`];
});

/** Returns the text of a file with these fields. */
export function print(format, fields, habits) {
  const lines = format === 'json' ? [json(fields, habits)] : [
    ...habits.header ? ['# Settings of the shop.', ''] : [], ...format === 'yaml' && habits.marker ? ['---'] : [], ...{ yaml, toml, properties, dotenv }[format](fields, habits),
  ];
  const text = (lines.join('\n') + habits.end).replace(/(.*)\n/g, (_, line) => line + (habits.ending === 'mixed' ? ['\n', '\r\n'][line.length % 2] : habits.ending));
  return (habits.bom ? '\uFEFF' : '') + text;
}

/** Returns the path of every field that has a value. */
export const paths = (fields) => fields.flatMap(({ name, fields: inner }) => (inner ? paths(inner).map((path) => [name, ...path]) : [[name]]));

/** Returns a copy in which `change` has replaced the field at a path with a list of fields. */
export const edited = (fields, [name, ...rest], change) => fields.flatMap((field) => {
  if (field.name !== name) return [field];
  return rest.length > 0 ? [{ ...field, fields: edited(field.fields, rest, change) }] : change(field);
});
