// The dialog that creates a channel, or changes its policy.
import { DURATION_PATTERN, formatDuration, ifUnchanged, parseDuration } from '../lib/channels.js';
import { fill, h } from '../lib/dom.js';
import { emit } from '../lib/events.js';
import { Problem, request } from '../lib/http.js';
import { asFolder, findEnvironments, nameOf, ownLayer } from '../lib/layers.js';
import { RELEASE_PATTERN } from '../lib/releases.js';
import { commonFolder } from '../lib/route.js';
import { openDialog } from '../ui/dialog.js';
import { bidiText, button, field } from '../ui/parts.js';
import { channelLink } from './rollout-summary.js';
/** @import {Channel} from '../lib/channels.js' */
/** @import {Stack} from '../lib/layers.js' */
/** @import {ViewScope} from '../lib/releases.js' */

/** @param {string} text */
const splitCommas = (text) => text.split(',').map((word) => word.trim()).filter(Boolean);

/** Returns prod for app/base/ and app/prod/. @param {Stack} stack */
const environmentName = (stack) => nameOf(ownLayer(stack)).slice(0, -1);

/** The fields that name a new channel and choose its keys: an environment's layers, or else a prefix. */
class NewChannelFields {
  name = h('input', {
    class: 'mono', required: true, pattern: RELEASE_PATTERN, placeholder: 'live',
    title: 'Letters, digits, ".", "_" and "-"', oninput: () => this.suggestLayers(),
  });
  layers = h('input', { class: 'mono', placeholder: 'no layers', oninput: () => this.layersChanged() });
  prefix = h('input', { class: 'mono', placeholder: 'the whole namespace' });
  prefixField = field('Prefix', this.prefix);
  help = h('p', { class: 'muted small' });
  choices = h('div', { 'class': 'row', 'role': 'group', 'aria-label': 'Environments', 'hidden': true });
  /** @type {Stack[]} */
  environments = [];
  // The layers follow the name until the user chooses them.
  userChoseLayers = false;

  /** @param {ViewScope} viewScope @param {string} folder */
  constructor(viewScope, folder) {
    this.folder = folder;
    this.prefix.value = folder;
    this.elements = [
      h('p', { class: 'muted' }, 'Programs that read through a channel get a change only in a rollout.'),
      field('Name', this.name),
      h('div', { class: 'stack tight' }, field('Layers', this.layers), this.choices, this.help),
      this.prefixField,
    ];
    this.showEffect();
    // Without suggestions, the user can still type the layers.
    this.offerEnvironments(viewScope).catch(() => {});
  }

  /** @param {ViewScope} viewScope */
  async offerEnvironments(viewScope) {
    const found = await findEnvironments(viewScope);
    this.environments = [found, ...found.below].flatMap(({ stacks }) => stacks).filter((stack) => stack.length > 1);
    fill(this.choices, this.environments.map((stack) =>
      button(bidiText(ownLayer(stack)), () => this.choose(stack))));
    this.choices.hidden = this.environments.length === 0;
    this.suggestLayers();
  }

  /** @param {Stack} stack */
  choose(stack) {
    const hasOwnName = this.name.value && !this.environments.map(environmentName).includes(this.name.value);
    if (!hasOwnName) this.name.value = environmentName(stack);
    this.layers.value = stack.join(', ');
    this.layersChanged();
  }

  suggestLayers() {
    const userChosePrefix = this.prefix.value !== this.folder;
    if (this.userChoseLayers || userChosePrefix) return;
    const named = this.environments.filter((stack) => environmentName(stack) === this.name.value);
    this.layers.value = named.length === 1 ? named[0].join(', ') : '';
    this.showEffect();
  }

  layersChanged() {
    this.userChoseLayers = true;
    this.showEffect();
  }

  showEffect() {
    const { layers } = this.keys;
    this.prefixField.hidden = Boolean(layers);
    fill(this.help, layers
      ? 'A reader that names this channel gets the merge of these folders, in which a later one wins.'
      : "Name an environment's folders, such as base/, prod/. Without layers, each reader must name a prefix.");
  }

  /** @returns {{prefix: string, layers?: string[]}} */
  get keys() {
    const layers = splitCommas(this.layers.value).map(asFolder);
    return layers.length > 0 ? { prefix: commonFolder(layers), layers } : { prefix: this.prefix.value };
  }
}

/**
 * Creates a channel, or changes `old`.
 * @param {ViewScope} viewScope @param {string} folder @param {Channel} [old]
 */
export function channelDialog(viewScope, folder, old) {
  const { namespace } = viewScope;
  const policy = old?.policy ?? {
    prefix: folder, steps: ['1', '10%', '50%', '100%'], bakeMillis: 300_000, approvers: []
  };
  const newChannel = old ? undefined : new NewChannelFields(viewScope, folder);
  const steps = h('input', { class: 'mono', required: true, value: policy.steps.join(', ') });
  const bake = h('input', {
    class: 'mono', required: true, pattern: DURATION_PATTERN, value: formatDuration(policy.bakeMillis),
    title: 'Such as 30s, 5m or 1h'
  });
  const approvers = h('input', { class: 'mono', value: policy.approvers.join(', '), placeholder: 'no approval' });
  openDialog(old ? `Policy of channel ${old.name}` : 'New channel', [
    ...newChannel?.elements ?? [],
    h('div', { class: 'row fields' }, field('Steps', steps), field('Bake time of each step', bake)),
    field('Approvers', approvers),
    h('p', { class: 'muted small' },
      'Subjects such as team:pay or group:on-call, separated by commas. They need the mode enforced, and you need the access right.'),
  ], {
    label: old ? 'Save policy' : 'Create channel',
    async run() {
      const channel = old ?? { name: newChannel?.name.value ?? '', policy: { ...policy, ...newChannel?.keys } };
      const newPolicy = {
        ...channel.policy,
        steps: splitCommas(steps.value),
        bakeMillis: parseDuration(bake.value),
        approvers: splitCommas(approvers.value),
      };
      await writePolicy(namespace, channel.name, newPolicy, old);
      emit('change');
      location.assign(channelLink(namespace, channel));
    },
  });
}

/**
 * Stores a channel's policy, provided that the channel still equals `old`. Without `old`, the name must be free.
 * @param {string} namespace @param {string} name @param {object} policy @param {Channel} [old]
 */
async function writePolicy(namespace, name, policy, old) {
  const condition = old ? ifUnchanged(old) : { 'If-None-Match': '*' };
  const headers = { 'Content-Type': 'application/json', ...condition };
  const body = JSON.stringify(policy);
  await request(`channels/${namespace}/${name}`, { method: 'PUT', headers, body }).catch((error) => {
    const nameTaken = !old && error.status === 412;
    if (nameTaken) throw new Problem({ status: 409, title: 'The channel exists', detail: 'Choose another name.' });
    throw error;
  });
}
