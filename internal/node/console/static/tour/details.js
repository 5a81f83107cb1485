// Derives display data from a moment (one step of a recording): the simplified view, and counts of votes and copies.

/** @import {Member, Moment} from './data.js' */

/** Hides pre-votes, no-ops and entries that aren't on disk yet. @param {Moment} moment @returns {Moment} */
export function withoutDetails(moment) {
  return {
    ...moment,
    messages: moment.messages?.filter(({ detail }) => !detail),
    members: moment.members.map((member) => ({
      ...member,
      role: member.role === 'PreCandidate' ? 'Follower' : member.role,
      log: member.log.filter(({ saved }) => saved).map((entry) => ({ ...entry, hidden: !entry.command })),
    })),
  };
}

/**
 * Counts a candidate's votes, or the copies of a leader's first uncommitted write.
 * @param {Member} member
 * @param {Moment} moment
 */
export function tally(member, { members }) {
  const needed = Math.floor(members.length / 2) + 1;
  const count = (/** @type {string} */ noun, /** @type {(other: Member) => boolean} */ counts) => {
    const n = members.filter(counts).length;
    return n < needed ? `${noun}: ${n} of ${needed} needed` : `${noun}: ${n}, a majority`;
  };
  if (member.role === 'Candidate') {
    return count('votes', ({ term, vote }) => term === member.term && vote === member.name);
  }
  const pendingWrite = member.role === 'Leader' && member.log.find(({ command, committed }) => command && !committed);
  return pendingWrite
    ? count('copies', ({ log }) =>
      log.some(({ index, term, saved }) => saved && index === pendingWrite.index && term === pendingWrite.term))
    : '';
}

/** Returns the number of a term's colour. Terms cycle through 1 to 5, and term 0 gets 0. @param {number} term */
export const termColour = (term) => term && 1 + (term - 1) % 5;
