// For random layers, each cell of Environments equals the render, and Promote changes only its field.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { launch, open } from './harness/browser.js';
import { startCluster } from './harness/cluster.js';
import { send } from './harness/data.js';
import { FORMATS, Random, print, randomField, randomFormatting } from './harness/files.js';
import { click, control, go, openTray, publish, see, tray } from './harness/page.js';

const browser = await launch();
const cluster = await startCluster();
after(() => Promise.all([browser.close(), cluster.stop()]));

const SEEDS = process.env.CONCLAVE_TIER === 'release' ? 30 : 4;
const STACKS = [['base/'], ['base/', 'staging/'], ['base/', 'prod/']];

/** Returns the fields a and b, and the sections s and t with fields of their own. */
function randomTree(random, hasNulls, depth = 2) {
  const tree = {};
  for (const name of depth > 0 ? ['a', 'b', 's', 't'] : ['a', 'b']) {
    if (name !== 'a' && random.chance(30)) continue;
    if (hasNulls && name !== 'a' && random.chance(20)) tree[name] = null;
    else if (name >= 's') tree[name] = randomTree(random, hasNulls, depth - 1);
    else tree[name] = random.pick([random.below(9), `v${random.below(9)}`, true, 'two words']);
  }
  return tree;
}

const isSection = (value) => typeof value === 'object' && value !== null;

const fieldsOf = (random, tree) => Object.entries(tree)
  .map(([name, value]) => randomField(random, name, isSection(value) ? { fields: fieldsOf(random, value) } : { value }));

/** Stores each section either as one key of JSON, or as a folder. */
const keysOf = (random, folder, tree) => Object.entries(tree).flatMap(([name, value]) => (isSection(value) && random.chance(60)
  ? keysOf(random, `${folder}${name}/`, value)
  : { op: 'put', key: folder + name, type: 'application/json', text: JSON.stringify(value) }));

/** Returns the values of a tree by their dotted names. */
const leaves = (tree, path = '') => Object.entries(tree)
  .flatMap(([name, value]) => (isSection(value) ? leaves(value, `${path}${name}.`) : [[path + name, value]]));

async function render(namespace, [prefix, overlay], key) {
  const query = new URLSearchParams({ prefix, format: 'json', ...(overlay && { overlay }), ...(key && { key }) });
  return Object.fromEntries(leaves(await (await cluster.request('GET', `/v1/render/${namespace}?${query}`)).json()));
}

/** Returns the rows that show a single value. Each has its dotted name, its cells, and the label of its Promote. */
async function readTable(page) {
  const closed = page.locator('.opener[aria-expanded=false]');
  for (let count = await closed.count(); count > 0; count--) {
    await closed.first().click();
    await closed.nth(count - 1).waitFor({ state: 'detached' });
  }
  return page.locator('.matrix tbody tr:has(th)').evaluateAll((rows) => {
    let section = '';
    return rows.flatMap((row) => {
      const name = row.cells[0].textContent;
      if (row.matches('.file')) {
        section = name.startsWith('app.') ? '' : `${name}/`;
        return [];
      }
      return {
        name: (row.matches('.member') ? section + name : name).replaceAll('/', '.'),
        cells: [...row.querySelectorAll('.value')].map((cell) => cell.textContent.replace(/ \((inherited|differs)\)/g, '')),
        promote: row.querySelector('.promote')?.ariaLabel,
      };
    });
  });
}

function valueOf(text) {
  if (['Not set', 'Deleted'].includes(text)) return undefined;
  return /^([a-z]\d|two words)$/.test(text) ? text : JSON.parse(text);
}

/** Returns the values that a render has at or below a name. */
const within = (values, name) => Object.fromEntries(Object.entries(values).filter(([other]) => `${other}.`.startsWith(`${name}.`)));

/** Compares each cell with its render, and returns how many there are. */
function checkCells(rows, renders, story) {
  for (const [column, values] of renders.entries()) {
    const shown = {};
    for (const { name, cells } of rows) {
      const value = valueOf(cells[column]);
      const inCell = Object.fromEntries(value === undefined ? [] : leaves({ [name]: value }));
      // The row of a deleted section is empty where the section has fields, which have rows of their own.
      if (value !== undefined || name in values) assert.deepEqual(inCell, within(values, name), `${name} of ${STACKS[column]} in ${story}`);
      Object.assign(shown, inCell);
    }
    assert.deepEqual(shown, values, `the column of ${STACKS[column]} in ${story}`);
  }
  return rows.length * renders.length;
}

for (const [index, [format, file]] of [...Object.entries(FORMATS), ['keys']].entries()) {
  test(`with random layers of ${format}, each cell equals the render, and Promote changes one field`, async (t) => {
    const page = await open(t, browser, `${cluster.url}/console/`, { failedRequests: /409/ });
    const random = new Random(index + 1);
    const total = { cells: 0, promoted: 0, refused: 0 };
    for (let seed = 0; seed < SEEDS; seed++) {
      const namespace = `${format}-${seed}`;
      const then = ['base/', 'staging/', 'prod/'].flatMap((layer) => {
        const tree = randomTree(random, layer !== 'base/' && ['json', 'yaml', 'keys'].includes(format));
        if (!file) return keysOf(random, layer, tree);
        return { op: 'put', key: layer + file, type: 'text/plain', text: print(format, fieldsOf(random, tree), randomFormatting(random, false)) };
      });
      const story = JSON.stringify(then.map(({ key, text }) => [key, text]));
      await send(cluster, 'POST', '/v1/txn', { namespace, then });
      await go(page, `#/environments/${namespace}/?${STACKS.map((stack) => `env=${stack}`).join('&')}`);
      await page.locator(`.matrix a[href*="/${namespace}/"]`).first().waitFor();
      const rows = await readTable(page);
      const renders = await Promise.all(STACKS.map((stack) => render(namespace, stack, file)));
      total.cells += checkCells(rows, renders, story);

      const [, staging, prod] = renders;
      const row = random.pick(rows.filter(({ name, promote }) => promote && (staging[name] ?? null) !== null));
      if (!row) continue;
      await click(page, row.promote);
      await control(page, 'Review 1 change').or(page.getByRole('dialog')).waitFor();
      if (await page.getByRole('dialog').count() > 0) {
        total.refused++;
        await click(page, 'Cancel');
        continue;
      }
      await openTray(page);
      await see(tray(page), 'What prod gets');
      await publish(page);
      const others = Object.entries(prod).filter(([name]) => !row.name.startsWith(`${name}.`));
      assert.deepEqual(await render(namespace, STACKS[2], file), { ...Object.fromEntries(others), [row.name]: staging[row.name] }, `${row.promote} in ${story}`);
      total.promoted++;
    }
    t.diagnostic(JSON.stringify(total));
    assert.ok(total.promoted >= SEEDS / 2, `only ${total.promoted} of ${SEEDS} tables had a promotion`);
  });
}
