/** Faults that an operator causes with etcdctl. */

import { inside } from "./inside.ts";
import type { Member } from "./members.ts";

/** What an operator may do to etcd with etcdctl, behind the agents' backs. */
export const ByHand = {
  /** Takes the member out of etcd's list. */
  Remove: "remove",
  /** Adds a member that does not exist to etcd's list. */
  Add: "add",
  /** Turns access control on, with no users but those of the agents. */
  Auth: "auth",
} as const;
export type ByHand = (typeof ByHand)[keyof typeof ByHand];

/** A member's line in etcd's member list, as another member prints it. */
export async function listed(
  by: Member,
  name: string,
): Promise<{ id: string; isLearner: boolean } | undefined> {
  const list = await inside(by, ["etcdctl", "member", "list"]);
  const cells = list
    .split("\n")
    .map((line) => line.split(", "))
    .find((each) => each[2] === name);
  return cells === undefined ? undefined : { id: cells[0] ?? "", isLearner: cells[5] === "true" };
}

/** Does it to a member, through another one. Returns what was done, and how to undo it, if that is necessary. */
export async function changeByHand(
  how: ByHand,
  member: Member,
  by: Member,
): Promise<{ readonly said: string; readonly undo?: () => Promise<void> }> {
  const etcdctl = (...args: string[]) => inside(by, ["etcdctl", ...args]);
  switch (how) {
    case ByHand.Remove: {
      const id = (await listed(by, member.name))?.id ?? "";
      return { said: await etcdctl("member", "remove", id) };
    }
    case ByHand.Add: {
      const said = await etcdctl("member", "add", "nobody", "--peer-urls=https://192.0.2.1:2380");
      const id = /^Member +([0-9a-f]+) added/.exec(said)?.[1] ?? "";
      return {
        said: said.split("\n")[0] ?? "",
        undo: async () => {
          await etcdctl("member", "remove", id);
        },
      };
    }
    case ByHand.Auth:
      return { said: await etcdctl("auth", "enable") };
  }
}
