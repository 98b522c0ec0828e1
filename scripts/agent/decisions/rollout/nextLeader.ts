/** Decides which member takes over leadership. */

import { compareMemberNames } from "../../cluster/memberList.ts";

/**
 * Chooses the id of the member to take over leadership before this member is updated. Members are
 * updated in name order, so the best choice is the previous member, which is done already, or else
 * the member that is updated last.
 */
export function chooseNextLeader(
  member: string,
  roster: readonly { readonly name: string; readonly leaving?: boolean | undefined }[],
  members: readonly { readonly id: string; readonly name: string; readonly isLearner: boolean }[],
): string | undefined {
  const turns = roster.map(({ name }) => name).sort(compareMemberNames);
  const own = turns.indexOf(member);
  const preferred = [...turns.slice(0, own).reverse(), ...turns.slice(own + 1).reverse()];
  const able = preferred.flatMap((name) => {
    const leaving = roster.find((each) => each.name === name)?.leaving === true;
    const listed = members.find((each) => each.name === name && !each.isLearner);
    return leaving || listed === undefined ? [] : [listed.id];
  });
  return able[0];
}
