// Two users drive the store of edits at random, against a real node and without a browser.
// Tier: ci
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { EditStore, mergedText } from '../../../internal/node/console/static/lib/edit-store.js';
import { Problem } from '../../../internal/node/console/static/lib/problem.js';
import { proposeRevert, storedValue, transaction } from '../../../internal/node/console/static/lib/transaction.js';
import { sameEntry } from '../../../internal/node/console/static/lib/value.js';
import { startCluster } from './harness/cluster.js';
import { commit, entry } from './harness/data.js';
import { Random } from './harness/files.js';

const cluster = await startCluster();
after(() => cluster.stop());

const KEYS = ['a.yaml', 'b.yaml'];
const FIELDS = 6;
const SEEDS = process.env.CONCLAVE_TIER === 'release' ? 200 : 8;
const STEPS = 120;

/** Returns a store whose storage survives a new one, as a tab's does a reload. */
function newStore(storage = new Map(), isSensitive = () => false) {
  const read = (name) => JSON.parse(storage.get(name) ?? 'null');
  return new EditStore({ read, write: (name, value) => Boolean(storage.set(name, JSON.stringify(value))), isSensitive, notify() {} });
}

async function post(path, body) {
  const reply = await fetch(`${cluster.url}/v1/${path}`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
  return { status: reply.status, ...await reply.json() };
}

// A file has the fields f0 to f5, and each edit gives one of them a value that occurs nowhere else.
const print = (values) => values.map((value, i) => `f${i}: ${value}\n\n`).join('');
const parse = ({ text }) => text.trim().split('\n\n').map((line) => line.split(': ')[1]);

/** One user's tab. `intents` is the model: by key and field, the value that the user has asked for and not given up. */
class User {
  storage = new Map();
  edits = newStore(this.storage);
  intents = Object.fromEntries(KEYS.map((key) => [key, new Map()]));

  constructor(world) {
    Object.assign(this, { world, namespace: world.namespace, random: world.random });
  }

  stored(key) {
    return entry(cluster, `${this.namespace}/${key}`);
  }

  /** Stages a change. If the store asks, the user agrees or declines. Returns whether the change is in the tray. */
  stage(proposal) {
    const replaced = this.edits.replacedBy([proposal]);
    if (replaced.length > 0) {
      assert.throws(() => this.edits.stage([proposal]), Problem);
      this.world.counts.questions++;
      if (this.random.chance(50)) return false;
      this.intents[proposal.key].clear();
    }
    this.edits.stage([proposal], replaced);
    return true;
  }

  /** Opens the editor, types a value, and leaves it as a draft. */
  async type(key) {
    if (this.edits.drafts.has(key)) return;
    const start = this.edits.startingPoint(this.namespace, key);
    const base = start ? start.base : await this.stored(key);
    const values = parse(start?.value ?? base);
    const [field, value] = [this.random.below(FIELDS), `v${this.world.typed++}`];
    values[field] = value;
    this.edits.setDraft(key, { key, type: base.type, text: print(values), base, over: start?.id });
    // Should the draft's item be discarded or replaced, the draft still has that text, and the tray shows it.
    this.drafted = { ...this.drafted, [key]: { field, value, inherited: new Map(start ? this.intents[key] : []), over: start?.id } };
  }

  add(key) {
    const draft = this.edits.drafts.get(key);
    if (!draft) return;
    const { field, value, inherited } = this.drafted[key];
    assert.equal(parse(draft)[field], value, 'the draft has lost its text');
    if (!this.stage({ ...draft, namespace: this.namespace, value: draft, kind: 'edit' })) return;
    this.edits.setDraft(key);
    this.intents[key] = new Map([...inherited, [field, value]]);
  }

  async edit(key) {
    await this.type(key);
    this.add(key);
  }

  async revert(key) {
    const { namespace } = this;
    const change = this.random.pick(this.world.history.filter((one) => one.key === key).slice(-3));
    if (!change) return;
    const { revision, before, after: written } = change;
    const preview = (await post(`revert/${namespace}?dry-run=1`, { revision })).changes.find((one) => one.key === key);
    const proposal = preview && await proposeRevert(this.edits, {
      namespace, revision, message: `Revert ${revision}`, readWritten: async () => written,
      async undo(_, target, undo) {
        const contents = ({ type, text }) => ({ type, text });
        const reply = await post(`edit/${namespace}`, { target: { key, ...contents(target) }, undo: { before: contents(undo.before), after: contents(undo.after) } });
        return reply.status === 200 ? contents(reply) : undefined;
      },
    }, preview);
    if (!proposal || !this.stage(proposal)) return;
    if (proposal.over) this.world.counts.combined++;
    else this.intents[key].clear();
    // A revert that would undo a later change stays unticked, and this user never ticks it.
    if (proposal.overwrites) return;
    for (const [field, value] of parse(before).entries()) if (value !== parse(written)[field]) this.intents[key].set(field, value);
  }

  discard(key) {
    this.edits.discard(this.edits.items().filter((item) => item.key === key));
    this.intents[key].clear();
  }

  reload() {
    this.edits = newStore(this.storage);
  }

  /** Merges a conflict, if the tray offers that. */
  async merge(key) {
    const item = this.edits.item(this.namespace, key);
    const theirs = await this.stored(key);
    const text = item && !item.reverts && !sameEntry(item.base, theirs) ? mergedText(item.base, item.value, theirs) : undefined;
    if (text === undefined) return;
    // An intent that equals the base was no change, so the other user's value wins.
    const dropUnchanged = (intents) => intents.forEach((value, field) => parse(item.base)[field] === value && intents.delete(field));
    dropUnchanged(this.intents[key]);
    this.edits.rebase(item, theirs, text);
    const draft = this.edits.drafts.get(key);
    if (draft && draft.over !== this.drafted[key].over) { // The draft has moved with its item.
      this.drafted[key].over = draft.over;
      dropUnchanged(this.drafted[key].inherited);
    }
    this.world.counts.merged++;
  }

  async publish() {
    const items = this.edits.ticked(this.namespace);
    if (items.length === 0) return;
    const before = await Promise.all(items.map(({ key }) => this.stored(key)));
    const { status, revision } = await post('txn', transaction(items));
    this.world.counts[status === 200 ? 'published' : 'conflicts']++;
    if (status === 412) return;
    assert.equal(status, 200);
    this.edits.markPublished(items, () => revision);
    for (const [i, { key, id }] of items.entries()) {
      const written = await this.stored(key);
      const want = parse(before[i]).map((value, field) => this.intents[key].get(field) ?? value);
      assert.deepEqual(parse(written), want, `${key} has other changes than its user asked for`);
      this.intents[key].clear();
      if (this.drafted?.[key]?.over === id) this.drafted[key].inherited.clear();
      if (written.text !== before[i].text) this.world.history.push({ key, revision, before: before[i], after: written });
    }
  }

  /** Checks that the tray still has every value that the user has asked for. */
  check() {
    for (const key of KEYS) {
      const item = this.edits.item(this.namespace, key);
      if (!item) {
        // Only a value that the store had at some time can have cancelled its change.
        for (const value of this.intents[key].values()) assert.ok(this.world.wasStored(value), `${value} is lost`);
        this.intents[key].clear();
      }
      for (const [field, value] of this.intents[key]) assert.equal(parse(item.value)[field], value, `${key} has lost a value`);
    }
  }
}

test('two users lose no text unasked, and undo no later change', async (t) => {
  const counts = { published: 0, conflicts: 0, merged: 0, combined: 0, questions: 0 };
  const actions = ['edit', 'edit', 'type', 'add', 'revert', 'revert', 'discard', 'reload', 'merge', 'merge', 'publish', 'publish'];
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = { namespace: `seed-${seed}`, random: new Random(seed), counts, history: [], typed: 0 };
    world.wasStored = (value) => value === 'first' || world.history.some((change) => parse(change.after).includes(value));
    await commit(cluster, world.namespace, Object.fromEntries(KEYS.map((key) => [key, print(Array(FIELDS).fill('first'))])));
    const users = [new User(world), new User(world)];
    const story = [];
    for (let step = 0; step < STEPS; step++) {
      const [who, action, key] = [world.random.below(2), world.random.pick(actions), world.random.pick(KEYS)];
      story.push(`${who} ${action} ${key}`);
      try {
        await users[who][action](key);
        users[who].check();
      } catch (error) {
        assert.fail(`seed ${seed}, after ${story.slice(-15).join(', ')}: ${error.message}`);
      }
    }
  }
  t.diagnostic(JSON.stringify(counts));
  for (const [name, count] of Object.entries(counts)) assert.ok(count >= 5, `only ${count} of ${name}`);
});

const created = (key, text, more) => ({ namespace: 'n', key, base: null, value: { type: 'text/plain', text }, kind: 'edit', ...more });

test('a second new key of one name needs a question, and a corrected name leaves one key', () => {
  const edits = newStore();
  edits.stage([created('db/ulr', 'first')]);
  assert.throws(() => edits.stage([created('db/ulr', 'second')]), /would replace your change of db\/ulr/);
  edits.stage([created('db/url', 'first', { over: edits.items()[0].id })]);
  assert.deepEqual(edits.items().map(({ key, value }) => [key, value.text]), [['db/url', 'first']]);
  assert.throws(() => edits.stage([created('db/user', 'second', { over: edits.items()[0].id })]), /would replace your change of db\/url/);
});

test("a revert's message leaves the tray with it, and a typed one stays", () => {
  const edits = newStore();
  edits.stage([created('other', 'x')]);
  edits.setMessage('n', 'typed');
  edits.stage([created('a', 'x', { kind: 'revert', messages: ['Revert 7'] })]);
  assert.equal(edits.message('n'), 'Revert 7');
  edits.setMessage('n', 'Revert 7, because');
  edits.discard([edits.item('n', 'a')]);
  assert.equal(edits.message('n'), 'typed');
  edits.discard(edits.items());
  edits.stage([created('next', 'x')]);
  assert.equal(edits.message('n'), '');
});

test('another identity gets only the edits that it could read, and the first gets the rest back', () => {
  const edits = newStore(new Map(), (_, key) => key.startsWith('secrets/'));
  edits.switchTo('alice');
  edits.stage(['secrets/db', 'private', 'public'].map((key) => created(key, 'x')));
  edits.setDraft('#/edit/n/secrets/api', { key: 'secrets/api', type: 'text/plain', text: 'x', base: null });
  edits.switchTo('bob');
  edits.adopt('n', ({ key }) => key !== 'private');
  assert.deepEqual([edits.items().map(({ key }) => key), edits.drafts.size], [['public'], 0]);
  edits.switchTo('alice');
  assert.deepEqual([edits.items().map(({ key }) => key), edits.drafts.size], [['secrets/db', 'private'], 1]);
});

test('a way back unticks other items only while it is pending, and leaves the choices of the user', () => {
  const edits = newStore();
  const ticked = () => edits.ticked('n').map(({ key }) => key);
  edits.stage([created('edited', 'x'), created('unticked', 'x'), created('reverted', 'x', { kind: 'revert', messages: ['Revert 7'] })]);
  edits.setTicked(edits.item('n', 'unticked'), false);
  edits.setOthersAside('n');
  edits.stage([created('later', 'x')]);
  assert.deepEqual(ticked(), ['reverted', 'later']);
  edits.markPublished(edits.ticked('n'), () => 8);
  assert.deepEqual(ticked(), ['edited']);
});

test('covered edits keep only typed text in storage, and get the rest back from memory or from their base', () => {
  const storage = new Map();
  const edits = newStore(storage);
  const file = (text) => ({ type: 'text/plain', text });
  const base = (key) => ({ ...file('a: stored\n'), key, revision: 1 });
  edits.stage([
    created('typed', 'a: stored\nb: mine\n', { base: base('typed') }), created('copied', 'a: stored too\n', { base: base('copied'), kind: 'promotion' }),
  ]);
  edits.setDraft('#/edit/n/drafted', { key: 'drafted', ...file('mine a: stored\n'), base: base('drafted') });
  const texts = (store) => store.all.map((edit) => (edit.value ?? edit).text);
  const before = texts(edits);
  edits.cover();
  edits.save();
  assert.doesNotMatch(JSON.stringify([...storage, edits.all]), /stored/);
  assert.deepEqual(edits.ticked('n'), []);

  const [reloaded, pruned] = [newStore(storage), newStore(storage)];
  for (const edit of reloaded.all) reloaded.restore(edit, base(edit.key));
  assert.deepEqual(texts(reloaded), [before[0], undefined, before[2]]);
  for (const edit of pruned.all) pruned.restore(edit, null);
  assert.deepEqual(texts(pruned), ['b: mine\n', undefined, 'mine ']);
  for (const edit of edits.all) edits.restore(edit);
  assert.deepEqual(texts(edits), before);
});

test('an edit of a promotion is as sensitive as the source, and an edit that replaces a promotion is not', () => {
  const storage = new Map();
  const sensitive = new Set();
  const edits = newStore(storage, (_, key) => sensitive.has(key));
  const base = (key) => ({ type: 'text/plain', text: 'old', key, revision: 1 });
  const change = (key, text, more) => created(key, text, { base: base(key), ...more });
  const promote = (key, from, over) => edits.stage([change(key, 'hunter2', { kind: 'promotion', source: { key: from }, over })]);
  const idOf = (key) => edits.item('n', key).id;
  for (const key of ['edited', 'drafted', 'twice', 'replaced']) promote(key, 'staging');
  for (const text of ['hunter2 a', 'hunter2 b']) edits.stage([change('edited', text, { over: idOf('edited') })]);
  edits.setDraft('#/edit/n/drafted', { key: 'drafted', type: 'text/plain', text: 'hunter2 c', base: base('drafted'), over: idOf('drafted') });
  edits.discard([edits.item('n', 'drafted')]);
  promote('twice', 'dev', idOf('twice'));
  edits.stage([change('replaced', 'mine')], edits.items());
  const masked = () => edits.all.filter((edit) => edits.hasSensitiveValue(edit)).map(({ key }) => key);
  assert.deepEqual(masked(), []);
  sensitive.add('staging');
  edits.save();
  assert.deepEqual(masked(), ['edited', 'twice', 'drafted']);
  assert.doesNotMatch(JSON.stringify([...storage]), /hunter2/);
  assert.match(JSON.stringify([...storage]), /mine/);
});

test('covered edits of a promotion or a revert keep no stored text, and survive a sign-in', () => {
  const storage = new Map();
  const edits = newStore(storage);
  const base = (key) => ({ type: 'text/plain', text: 'old', key, revision: 1 });
  edits.stage([
    created('promoted', 'stored', { base: base('promoted'), kind: 'promotion', source: { key: 'staging' } }),
    created('reverted', 'stored', { base: base('reverted'), kind: 'revert', reverts: [1] }),
  ]);
  for (const { key, id } of edits.items()) {
    edits.stage([created(key, 'stored, edited', { base: base(key), over: id })]);
    edits.setDraft(`#/edit/n/${key}`, { key, type: 'text/plain', text: 'stored, drafted', base: base(key), over: edits.item('n', key).id });
  }
  const texts = (store) => store.all.map((edit) => (edit.value ?? edit).text);
  const want = ['stored, edited', 'stored, edited', 'stored, drafted', 'stored, drafted'];
  edits.cover();
  edits.save();
  assert.doesNotMatch(JSON.stringify([...storage, edits.all]), /stored/);
  edits.saveForSignIn();
  assert.deepEqual(texts(newStore(storage)), want);
  for (const edit of edits.all) edits.restore(edit);
  assert.deepEqual(texts(edits), want);
});

test('typed text is stored in the ISO 8859-1 that its type declares, and other bytes stay', () => {
  const value = (text) => ({ type: 'text/plain; charset=ISO-8859-1', text });
  assert.equal(storedValue({ key: 'k', kind: 'edit', value: value('Müller') }).base64, Buffer.from('Müller', 'latin1').toString('base64'));
  assert.throws(() => storedValue({ key: 'k', kind: 'edit', value: value('5 €') }), /has no €/);
  assert.equal(storedValue({ key: 'k', kind: 'revert', value: value('Müller') }).text, 'Müller');
});
