// Draws the members, clients, partition and messages of a moment.
import { fill, svg } from '../lib/dom.js';

/** @import {Client, Member, Message, Moment} from './data.js' */
/** @typedef {{x: number, y: number}} Point */

const WIDTH = 500, HEIGHT = 440, ORBIT = 152, BODY = 29, RING = 38;
const CLIENT_SEATS = [{ x: WIDTH - 62, y: 30 }, { x: 62, y: 30 }];

const mix = (/** @type {number} */ a, /** @type {number} */ b, /** @type {number} */ t) => a + (b - a) * t;
const ease = (/** @type {number} */ t) => (1 - Math.cos(Math.PI * Math.min(Math.max(t, 0), 1))) / 2;
const translate = (/** @type {Point} */ { x, y }) => `translate(${x} ${y})`;
const isSplit = (/** @type {Moment} */ moment) => moment.members.some((member) => member.side);

export const roleName = (/** @type {Member} */ { role }) => role.replace('PreCandidate', 'Pre-candidate');

export function createStage() {
  return svg('svg', { class: 'tour-stage', viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: 'img' });
}

/** @param {number} seat @param {number} seats @returns {Point} */
function onCircle(seat, seats, radius = ORBIT) {
  const angle = 2 * Math.PI * (seats % 2 ? seat : seat - .5) / seats;
  const middle = HEIGHT / 2 + (seats % 2 ? ORBIT * (1 - Math.cos(Math.PI / seats)) / 2 : 0);
  return { x: WIDTH / 2 + 1.12 * radius * Math.sin(angle), y: middle - radius * Math.cos(angle) };
}

/**
 * Places the two newest clients, and the members. Those on one side of the latest or next partition sit together.
 * @param {Moment[]} moments @param {number} index @returns {Map<string, Point>}
 */
function seating(moments, index) {
  const { members } = moments.slice(0, index + 1).reverse().find(isSplit) ?? moments.find(isSplit) ?? moments[index];
  const seats = new Map([...members].sort((a, b) => a.side - b.side).map(({ name }, i) => [name, onCircle(i, members.length)]));
  moments[index].clients?.forEach(({ name }, i) => seats.set(name, CLIENT_SEATS[i % CLIENT_SEATS.length]));
  return seats;
}

/**
 * Draws the transition into moments[index]. Old messages arrive, the state changes, then new messages leave.
 * @param {SVGElement} stage @param {Moment[]} moments @param {number} index @param {number} progress from 0 to 1
 * @returns {Moment} the moment whose state is drawn
 */
export function drawStage(stage, moments, index, progress) {
  const now = moments[index], before = moments[index - 1] ?? now;
  const has = (/** @type {Moment} */ moment, /** @type {Message} */ { id }) => moment.messages?.some((m) => m.id === id);
  const turn = before.messages?.some((message) => !has(now, message)) ? .4 : 0;
  const arriving = progress < turn, shown = arriving ? before : now;
  const t = ease((progress - turn) / (1 - turn));
  const seats = seating(moments, index);
  const seat = (/** @type {string} */ name) => /** @type {Point} */ (seats.get(name));
  const travelled = (/** @type {Message} */ message) => {
    if (!has(before, message)) return t / 2;
    return has(now, message) || message.lost ? .5 : .5 + ease(progress / turn) / 2;
  };
  const messages = (shown.messages ?? []).map((message, _, all) => {
    const sameLink = all.filter(({ from, to }) => [from, to].includes(message.from) && [from, to].includes(message.to));
    const lane = sameLink.indexOf(message) - (sameLink.length - 1) / 2;
    return drawMessage(message, seat(message.from), seat(message.to), travelled(message), lane);
  });
  const left = (/** @type {Member} */ member) => member.leftMillis / member.timeoutMillis || 0;
  fill(stage, drawWalls(shown), messages.map(({ trail }) => trail),
    shown.members.map((member, i) => drawMember(member, seat(member.name), mix(left(before.members[i]), left(member), t), shown)),
    visibleClients(shown).map((client) => drawClient(client, seat(client.name))), messages.map(({ packet }) => packet));
  stage.setAttribute('aria-label', shown.members.map((member) => `${member.name}: ${roleName(member)}, term ${member.term}`).join('. '));
  return shown;
}

/** A seat shows its newest client, unless an older one is getting an answer. @param {Moment} moment */
function visibleClients({ clients = [], messages = [] }) {
  return CLIENT_SEATS.flatMap((_, seat) => {
    const queue = clients.filter((_, i) => i % CLIENT_SEATS.length === seat);
    return queue.find(({ name }) => messages.some(({ to }) => to === name)) ?? queue.slice(-1);
  });
}

/** @param {Member} member @param {Point} at @param {number} left the share of the timeout that remains @param {Moment} moment */
function drawMember(member, at, left, moment) {
  const labelY = at.y < HEIGHT / 2 ? -RING - 27 : RING + 19;
  const urgent = left < .2 ? ' tour-urgent' : '';
  return svg('g', { class: 'tour-member', 'data-name': member.name, 'data-role': member.role, transform: translate(at) },
    svg('circle', { class: moment.actors?.includes(member.name) ? 'tour-halo tour-acting' : 'tour-halo', r: RING + 5 }),
    member.timeoutMillis > 0 && [
      svg('circle', { class: 'tour-track', r: RING }),
      svg('circle', { class: `tour-timeout${urgent}`, r: RING, pathLength: 1, 'stroke-dasharray': `${left} 1`, transform: 'rotate(-90)' }),
    ],
    svg('circle', { class: 'tour-body', r: BODY }),
    svg('text', { class: 'tour-name', y: 8 }, member.name),
    svg('text', { class: 'tour-role', y: labelY }, roleName(member)),
    svg('text', { class: 'tour-detail', y: labelY + 17 }, `term ${member.term}`, member.slowDisk && ' · slow disk'));
}

/** @param {Client} client @param {Point} at */
function drawClient(client, at) {
  return svg('g', { class: 'tour-client', transform: translate(at) },
    svg('rect', { x: -40, y: -16, width: 80, height: 32, rx: 16 }),
    svg('text', { class: 'tour-client-name', y: 5 }, client.name),
    svg('text', { class: 'tour-detail', y: 34 }, `${client.command}: ${client.state}`));
}

/** Fences off every side but the largest. @param {Moment} moment */
function drawWalls({ members }) {
  const sides = members.map(({ side }) => side).sort();
  const groups = [...new Set(sides)].map((side) => ({ first: sides.indexOf(side), last: sides.lastIndexOf(side) }));
  return groups.sort((a, b) => (b.last - b.first) - (a.last - a.first)).slice(1).map(({ first, last }) => {
    const corner = onCircle(first, sides.length, first === last && groups.length === 2 ? ORBIT * .42 : 0);
    const points = [onCircle(first - .5, sides.length, ORBIT * 1.3), corner, onCircle(last + .5, sides.length, ORBIT * 1.3)];
    return svg('polyline', { class: 'tour-wall', points: points.map(({ x, y }) => `${x},${y}`).join(' ') });
  });
}

/** @param {Message} message @param {Point} from @param {Point} to @param {number} share of the way @param {number} lane */
function drawMessage(message, from, to, share, lane) {
  // Diagonals cross at the centre, so their messages rest before it.
  const diagonal = Math.hypot(from.x + to.x - WIDTH, from.y + to.y - HEIGHT) < 1;
  const along = diagonal ? share ** 1.4 : share;
  const at = { x: mix(from.x, to.x, along), y: mix(from.y, to.y, along) + 26 * lane * Math.sin(Math.PI * share) };
  const lost = message.lost && share >= .5;
  const width = 34 + 7.4 * message.label.length;
  const attributes = { 'data-kind': lost ? 'lost' : message.kind, opacity: Math.min(1, 6 * share, 6 * (1 - share)) };
  const heading = lost ? 0 : Math.atan2(to.y - from.y, to.x - from.x) * 180 / Math.PI;
  return {
    trail: svg('g', { class: 'tour-trail', ...attributes },
      svg('line', { x1: from.x, y1: from.y, x2: at.x, y2: at.y }),
      !lost && svg('line', { class: 'tour-ahead', x1: to.x, y1: to.y, x2: at.x, y2: at.y })),
    packet: svg('g', { class: 'tour-message', ...attributes, transform: translate(at) },
      svg('rect', { x: -width / 2, y: -12, width, height: 24, rx: 12 }),
      svg('path', { d: lost ? 'M-4-4 4 4M4-4-4 4' : 'M-5 0H5M1-4 5 0 1 4', transform: `translate(${14 - width / 2}) rotate(${heading})` }),
      svg('text', { x: 8, y: 4.5 }, message.label)),
  };
}
