// Draws the members, clients, partition and messages of a moment (one step of a recording).
import { fill, svg } from '../lib/dom.js';
import { tally, termColour } from './details.js';

/** @import {Client, Member, Message, Moment} from './data.js' */
/** @typedef {{x: number, y: number}} Point */

const WIDTH = 540;
const HEIGHT = 480;
/** The radius of the circle of members. */
const ORBIT = 160;
/** The radius of one member. */
const BODY = 32;
/** The radius of a member's election timer. */
const RING = 40;
/** The share of a transition in which old messages arrive, if any do. */
const ARRIVAL_SHARE = .4;
const HALFWAY = .5;
// The positions of clients: the top right and top left corners.
const CLIENT_SEATS = [{ x: WIDTH - 62, y: 24 }, { x: 62, y: 24 }];

// lerp returns the point at the share t of the way from a to b. ease makes a progress from 0 to 1 start and end
// slowly.
const lerp = (/** @type {number} */ a, /** @type {number} */ b, /** @type {number} */ t) => a + (b - a) * t;
const ease = (/** @type {number} */ t) => (1 - Math.cos(Math.PI * Math.min(Math.max(t, 0), 1))) / 2;
const translate = (/** @type {Point} */ { x, y }) => `translate(${x} ${y})`;
// Reports whether the network is partitioned. Otherwise every member is on side 0.
const isSplit = (/** @type {Moment} */ moment) => moment.members.some((member) => member.side);

export const roleName = (/** @type {Member} */ { role }) => role.replace('PreCandidate', 'Pre-candidate');

export function createStage() {
  return svg('svg', { class: 'tour-stage', viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: 'img' });
}

/**
 * Returns the position of member number `seat` of `seats`, on a slightly widened circle.
 * @param {number} seat
 * @param {number} seats
 * @returns {Point}
 */
function onCircle(seat, seats, radius = ORBIT) {
  // An odd number of members has one at the top, and an even number has two. An odd polygon reaches further up than
  // down, so `middle` moves it down to centre it.
  const angle = 2 * Math.PI * (seats % 2 ? seat : seat - .5) / seats;
  const middle = HEIGHT / 2 + (seats % 2 ? ORBIT * (1 - Math.cos(Math.PI / seats)) / 2 : 0);
  return { x: WIDTH / 2 + 1.12 * radius * Math.sin(angle), y: middle - radius * Math.cos(angle) };
}

/**
 * Returns the position of each member and client. Members on the same side of the latest or next partition are
 * adjacent.
 * @param {Moment[]} moments
 * @param {number} index
 * @returns {Map<string, Point>}
 */
function computePositions(moments, index) {
  const latestSplit = moments.slice(0, index + 1).findLast(isSplit);
  const { members } = latestSplit ?? moments.find(isSplit) ?? moments[index];
  const bySide = [...members].sort((a, b) => a.side - b.side);
  const positions = new Map(bySide.map(({ name }, i) => [name, onCircle(i, members.length)]));
  const corners = members.length === 2 ? [...CLIENT_SEATS].reverse() : CLIENT_SEATS;
  moments[index].clients?.forEach(({ name }, i) => positions.set(name, corners[i % corners.length]));
  return positions;
}

/**
 * Draws the transition into moments[index]. Old messages arrive, the state changes, then new messages leave.
 * @param {SVGElement} stage
 * @param {Moment[]} moments
 * @param {number} index
 * @param {number} progress from 0 to 1
 * @returns {Moment} the moment whose state is drawn
 */
export function drawStage(stage, moments, index, progress) {
  const now = moments[index];
  const before = moments[index - 1] ?? now;
  const hasArrivals = before.messages?.some((message) => !isInFlight(now, message));
  const arrivalEnd = hasArrivals ? ARRIVAL_SHARE : 0;
  const shown = progress < arrivalEnd ? before : now;
  const departureProgress = ease((progress - arrivalEnd) / (1 - arrivalEnd));
  const positions = computePositions(moments, index);
  const positionOf = (/** @type {string} */ name) => /** @type {Point} */ (positions.get(name));

  /**
   * Returns how far along its path a message is, from 0 to 1. A new message travels to the middle, and rests there
   * between moments. It travels the second half when it is delivered, which a lost message never is.
   * @param {Message} message
   */
  function travelled(message) {
    if (!isInFlight(before, message)) return departureProgress / 2;
    if (isInFlight(now, message) || message.lost) return HALFWAY;
    return HALFWAY + ease(progress / arrivalEnd) / 2;
  }

  const messages = (shown.messages ?? []).map((message, _, all) =>
    drawMessage(message, positionOf(message.from), positionOf(message.to), travelled(message), laneOf(message, all)));
  const members = shown.members.map((member, i) => {
    const timeLeft = lerp(timeoutShare(before.members[i]), timeoutShare(member), departureProgress);
    return drawMember(member, positionOf(member.name), timeLeft, shown);
  });
  const clients = visibleClients(shown).map((client) => drawClient(client, positionOf(client.name)));
  const trails = messages.map(({ trail }) => trail);
  const packets = messages.map(({ packet }) => packet);
  fill(stage, drawPartition(shown, positionOf), trails, members, clients, packets);
  stage.setAttribute('aria-label', shown.members.map(describeMember).join('. '));
  return shown;
}

/** @param {Moment} moment @param {Message} message */
const isInFlight = (moment, message) => moment.messages?.some(({ id }) => id === message.id);

/** Returns the share of a member's election timeout that remains, or 0 without a timer. @param {Member} member */
const timeoutShare = (member) => member.leftMillis / member.timeoutMillis || 0;

/** @param {Member} member */
const describeMember = (member) =>
  `${member.name}: ${roleName(member)}, term ${member.term}, value ${member.value ?? 'none'}`;

/**
 * Gives messages between the same two members lanes around 0: three messages get -1, 0 and 1.
 * @param {Message} message @param {Message[]} all
 */
function laneOf(message, all) {
  const sameLink = all.filter(({ from, to }) => [from, to].includes(message.from) && [from, to].includes(message.to));
  return sameLink.indexOf(message) - (sameLink.length - 1) / 2;
}

/**
 * Returns the client to show in each corner: the newest, unless an older client is receiving a response.
 * @param {Moment} moment
 */
function visibleClients({ clients = [], messages = [] }) {
  return CLIENT_SEATS.flatMap((_, seat) => {
    const queue = clients.filter((_, i) => i % CLIENT_SEATS.length === seat);
    return queue.find(({ name }) => messages.some(({ to }) => to === name)) ?? queue.slice(-1);
  });
}

/**
 * Draws a member with its labels, and a ring for its election timer.
 * @param {Member} member
 * @param {Point} at
 * @param {number} timeLeft the share of the timeout that remains
 * @param {Moment} moment
 */
function drawMember(member, at, timeLeft, moment) {
  const count = tally(member, moment);
  const details = [
    member.role !== 'Replica' && `term ${member.term}`, member.timeoutMillis > 0 && `${member.leftMillis} ms`,
    member.slowDisk && 'slow disk'
  ];
  const above = at.y < HEIGHT / 2 - 1;
  const labelY = above ? -RING - 27 : RING + 19;
  const urgent = timeLeft < .2 ? ' tour-urgent' : '';
  return svg('g', {
    class: 'tour-member', 'data-name': member.name, 'data-role': member.role, 'data-term': termColour(member.term),
    transform: translate(at)
  },
    svg('circle', { class: moment.actors?.includes(member.name) ? 'tour-halo tour-acting' : 'tour-halo', r: RING + 5 }),
    member.timeoutMillis > 0 && [
      svg('circle', { class: 'tour-track', r: RING }),
      svg('circle', {
        class: `tour-timeout${urgent}`, r: RING, pathLength: 1, 'stroke-dasharray': `${timeLeft} 1`,
        transform: 'rotate(-90)'
      }),
    ],
    svg('circle', { class: 'tour-body', r: BODY }),
    svg('text', { class: 'tour-name', y: -10 }, member.name),
    svg('text', { class: 'tour-held', y: 18 }, member.value ?? '–'),
    svg('text', { class: 'tour-role', y: labelY }, roleName(member)),
    svg('text', { class: 'tour-detail', y: labelY + 17 }, details.filter(Boolean).join(' · ')),
    count && svg('text', { class: 'tour-tally', y: labelY + (above ? -18 : 35) }, count));
}

/** @param {Client} client @param {Point} at */
function drawClient(client, at) {
  return svg('g', { 'class': 'tour-client', 'data-state': client.state, 'transform': translate(at) },
    svg('rect', { x: -40, y: -16, width: 80, height: 32, rx: 16 }),
    svg('text', { class: 'tour-client-name', y: 5 }, client.name),
    svg('text', { class: 'tour-detail', y: 34 }, `${client.command}: ${client.state}`));
}

/**
 * Shades each side of a partition. A wide, round stroke makes the outline.
 * @param {Moment} moment
 * @param {(name: string) => Point} positionOf
 */
function drawPartition(moment, positionOf) {
  const sides = isSplit(moment) ? [...new Set(moment.members.map(({ side }) => side))] : [];
  return sides.map((side) => {
    const points = moment.members.filter((member) => member.side === side).map(({ name }) => positionOf(name));
    return svg('path', { class: 'tour-island', d: `M${points.map(({ x, y }) => `${x} ${y}`).join('L')}Z` });
  });
}

/**
 * Draws a message and its trail. `lane` separates messages between the same two members.
 * @param {Message} message
 * @param {Point} from
 * @param {Point} to
 * @param {number} share of the way
 * @param {number} lane
 */
function drawMessage(message, from, to, share, lane) {
  // Diagonals cross at the centre, so their messages stop short of it to avoid overlapping.
  const diagonal = Math.hypot(from.x + to.x - WIDTH, from.y + to.y - HEIGHT) < 1;
  const along = diagonal ? share ** 1.4 : share;
  const at = { x: lerp(from.x, to.x, along), y: lerp(from.y, to.y, along) + 26 * lane * Math.sin(Math.PI * share) };
  const lost = message.lost && share >= HALFWAY;
  // Estimate the label's width from its length. The opacity fades in and out over a sixth of the way.
  const width = 34 + 7.4 * message.label.length;
  const attributes = { 'data-kind': lost ? 'lost' : message.kind, opacity: Math.min(1, 6 * share, 6 * (1 - share)) };
  const heading = lost ? 0 : Math.atan2(to.y - from.y, to.x - from.x) * 180 / Math.PI;
  return {
    trail: svg('g', { class: 'tour-trail', ...attributes },
      svg('line', { x1: from.x, y1: from.y, x2: at.x, y2: at.y }),
      !lost && svg('line', { class: 'tour-ahead', x1: to.x, y1: to.y, x2: at.x, y2: at.y })),
    packet: svg('g', { class: 'tour-message', ...attributes, transform: translate(at) },
      svg('rect', { x: -width / 2, y: -12, width, height: 24, rx: 12 }),
      svg('path', {
        d: lost ? 'M-4-4 4 4M4-4-4 4' : 'M-5 0H5M1-4 5 0 1 4',
        transform: `translate(${14 - width / 2}) rotate(${heading})`
      }),
      svg('text', { x: 8, y: 4.5 }, message.label)),
  };
}
