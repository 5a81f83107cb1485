// Generates random configuration files in realistic styles. It is independent of the console's editing code.

export const FORMATS = { json: 'app.json', yaml: 'app.yaml', toml: 'app.toml', properties: 'app.properties', dotenv: 'app.env' };

const NAMES = ['host', 'port', 'url', 'pool', 'timeout', 'retries', 'enabled', 'level', 'max_size', 'user', 'path', 'schedule', 'greeting', 'ratio', 'mode', 'origins'];
const SECTIONS = ['db', 'server', 'cache', 'log', 'tls', 'http', 'auth', 'limits'];
const ODD_NAMES = ['a b', 'größe', 'x/y', 'api.example.com', '404', 'on'];
const TEXTS = ['localhost', 'db.prod.internal', 'https://example.com/a?b=c&d=e#top', '30s', 'info', '*/5 * * * *', '*.example.com', 'Hello, world', 'it\'s "fine"',
  'a # b', 'key: value', 'C:\\temp\\new', '${HOME}/data', 'Zoë 数据 ✅', 'e\u0301', '', ' padded ', '007', 'true', 'line one\nline two\n', '[x]', '{a}', 'a=b', 'R&D, *all*', '<b>bold</b>'];
const COMMENTS = ['see the runbook', 'was: 8', "don't change, ask ops", 'größer [später]', 'TODO "tune" *this*', 'pool = 4'];

/** A seeded random number generator. */
export class Random {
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

export function randomValue(random) {
  const kind = random.below(10);
  if (kind < 4) return random.pick([random.below(10), random.below(65536), -1, 0.25]);
  if (kind < 5) return random.chance(50);
  return kind < 9 ? random.pick(TEXTS) : Array.from({ length: random.below(4) }, () => random.pick([...TEXTS.slice(0, 8), 80, 443]));
}

/** Returns a field with a `value` or nested `fields`. Its random `style` and comments survive edits, as in a real file. */
export const randomField = (random, name, content = { value: randomValue(random) }) => ({
  name, ...content, style: random.below(100), comment: random.chance(20) && random.pick(COMMENTS), above: random.chance(15) && random.pick(COMMENTS), gap: random.chance(15),
});

export function randomFields(random, awkward, depth = 0) {
  const names = (list, most) => [...new Set(Array.from({ length: most }, () => random.pick(list)))];
  return [
    ...names(awkward ? [...NAMES, ...ODD_NAMES] : NAMES, 1 + random.below(5)).map((name) => randomField(random, name)),
    ...names(SECTIONS, depth < 2 ? random.below(4 - 2 * depth) : 0).map((name) => randomField(random, name, { fields: randomFields(random, awkward, depth + 1) })),
  ];
}

/** Returns random formatting options for one file. An `awkward` file also has anchors, or lists in rare notations. */
export const randomFormatting = (random, awkward) => ({
  awkward, indent: random.pick([2, 2, 4]), minified: random.chance(20), jsonc: random.chance(15), marker: random.chance(20), flushLists: random.chance(30), exports: random.chance(20),
  equals: random.pick(['=', '=', ' = ', ': ']), header: random.chance(40), ending: random.pick(['\n', '\n', '\n', '\n', '\r\n', '\r\n', 'mixed']),
  bom: random.chance(10), end: random.pick(['\n', '\n', '\n', '\n', '', '\n\n\n']), blank: random.pick(['', '', '', '  ']), trailing: random.chance(10) ? ' ' : '',
});

const quoted = JSON.stringify;
const trailingComment = ({ comment }, mark = '#') => (comment ? ` ${mark} ${comment}` : '');
const leadingLines = ({ above, gap }, formatting, pad = '', mark = '#') => [...gap ? [formatting.blank] : [], ...above ? [`${pad}${mark} ${above}`] : []];

function json(fields, formatting, pad = '') {
  const inner = pad + ' '.repeat(formatting.indent);
  const value = (field) => (field.fields ? json(field.fields, formatting, inner) : quoted(field.value, null, field.style < 50 && !formatting.minified ? formatting.indent : 0).replaceAll('\n', `\n${inner}`));
  if (formatting.minified) return `{${fields.map((field) => `${quoted(field.name)}:${value(field)}`)}}`;
  return ['{', ...fields.flatMap((field, i) => [
    ...formatting.jsonc ? leadingLines(field, formatting, inner, '//') : [],
    `${inner}${quoted(field.name)}: ${value(field)}${i < fields.length - 1 ? ',' : ''}${formatting.jsonc ? trailingComment(field, '//') : formatting.trailing}`,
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
function yaml(fields, formatting, pad = '', anchors = { scalar: [], object: [] }) {
  const inner = pad + ' '.repeat(formatting.indent);
  return fields.flatMap((field) => {
    const { value, style } = field;
    const kind = field.fields ? 'object' : 'scalar';
    const anchor = formatting.awkward && style % 4 === 0 && `${kind}${style}`;
    const alias = formatting.awkward && style % 4 === 1 && anchors[kind].at(-1);
    const head = `${pad}${yamlScalar(field.name, 0)}:${anchor ? ` &${anchor}` : ''}`;
    let lines = [`${head} ${alias ? `*${alias}` : field.fields || Array.isArray(value) ? yamlFlow(field) : yamlScalar(value, style)}${trailingComment(field) || formatting.trailing}`];
    if (field.fields?.length > 0 && style >= 8) lines = [head + trailingComment(field), ...alias ? [`${inner}<<: *${alias}`] : [], ...yaml(field.fields, formatting, inner, anchors)];
    else if (Array.isArray(value) && value.length > 0 && style >= 35) lines = [head + trailingComment(field), ...value.map((item) => `${formatting.flushLists ? pad : inner}- ${yamlScalar(item, style)}`)];
    else if (/^\S.*\n/.test(value) && style >= 20) lines = [`${head} ${formatting.awkward && style > 70 ? '|+' : '|'}${trailingComment(field)}`, ...value.trimEnd().split('\n').map((line) => inner + line)];
    if (anchor) anchors[kind].push(anchor);
    return [...leadingLines(field, formatting, pad), ...lines];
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
function toml(fields, formatting, path = []) {
  const headed = (field) => field.fields && field.style >= 30;
  const line = (field, prefix) => (field.fields?.length > 0 && field.style >= 12
    ? field.fields.flatMap((member) => line(member, `${prefix}${tomlName(field.name)}.`))
    : [...leadingLines(field, formatting), `${prefix}${tomlName(field.name)}${formatting.minified ? '=' : ' = '}${tomlValue(field)}${trailingComment(field) || formatting.trailing}`]);
  return [...fields.filter((field) => !headed(field)).flatMap((field) => line(field, '')), ...fields.filter(headed).flatMap((field) => {
    const names = [...path, tomlName(field.name)];
    return ['', `[${names.join('.')}]${trailingComment(field)}`, ...toml(field.fields, formatting, names)];
  })];
}

const leaves = (fields, join, prefix) => fields.flatMap((field) => {
  const name = prefix ? prefix + join + field.name : field.name;
  return field.fields ? leaves(field.fields, join, name) : [{ ...field, name }];
});

function properties(fields, formatting) {
  const escaped = (value) => String(value).replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replace(/^ /, '\\ ');
  return leaves(fields, '.').flatMap((field) => {
    const { value, style } = field;
    const name = field.name.replaceAll(' ', '\\ ');
    const lines = Array.isArray(value) && style < (formatting.awkward ? 80 : 25) ? value.map((item, i) => `${name}[${i}]${formatting.equals}${escaped(item)}`)
      : [name + formatting.equals + (Array.isArray(value) ? value.map(escaped).join(style % 2 ? ',' : ',\\\n    ') : escaped(value))];
    return [...leadingLines(field, formatting, '', style % 10 ? '#' : '!'), ...lines];
  });
}

const dotenv = (fields, formatting) => leaves(fields, '_').flatMap((field) => {
  const text = String(field.value);
  let value = field.style % 2 && !text.includes("'") ? `'${text}'` : quoted(text);
  if (field.style < 70 && !/[\s"'#\\]/.test(text)) value = text;
  return [...leadingLines(field, formatting), `${formatting.exports ? 'export ' : ''}${field.name.toUpperCase().replace(/\W/g, '_')}=${value}${trailingComment(field) || formatting.trailing}`];
});

/** Returns the text of a file with these fields. */
export function print(format, fields, formatting) {
  const lines = format === 'json' ? [json(fields, formatting)] : [
    ...formatting.header ? ['# Settings of the shop.', ''] : [], ...format === 'yaml' && formatting.marker ? ['---'] : [], ...{ yaml, toml, properties, dotenv }[format](fields, formatting),
  ];
  const text = (lines.join('\n') + formatting.end).replace(/(.*)\n/g, (_, line) => line + (formatting.ending === 'mixed' ? ['\n', '\r\n'][line.length % 2] : formatting.ending));
  return (formatting.bom ? '\uFEFF' : '') + text;
}

/** Returns the path of every field that has a value. */
export const paths = (fields) => fields.flatMap(({ name, fields: inner }) => (inner ? paths(inner).map((path) => [name, ...path]) : [[name]]));

/** Returns a copy in which `change` has replaced the field at a path with a list of fields. */
export const edited = (fields, [name, ...rest], change) => fields.flatMap((field) => {
  if (field.name !== name) return [field];
  return rest.length > 0 ? [{ ...field, fields: edited(field.fields, rest, change) }] : change(field);
});
