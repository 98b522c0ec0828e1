/** Keeps each member at the address by which etcd's member list and the cluster record know it. */

interface AddressedMember {
  readonly name: string;
  readonly address: string;
}

/**
 * Gives members the addresses that they had in the last completed run. A failed run of an older
 * release may have recorded another one, with which the member has never served.
 */
export function keepCompletedAddresses<Member extends AddressedMember>(
  members: readonly Member[],
  completed: readonly AddressedMember[],
): Member[] {
  return members.map((member) => ({
    ...member,
    address: (completed.find(({ name }) => name === member.name) ?? member).address,
  }));
}

/** Returns a refusal for each member whose network interface lacks its recorded address. */
export function describeWrongAddresses(
  recorded: readonly AddressedMember[],
  actual: readonly AddressedMember[],
): string[] {
  return actual.flatMap(({ name, address }) => {
    const own = recorded.find((each) => each.name === name)?.address ?? address;
    return own === address
      ? []
      : `The network interface of ${name} has the address ${address}, but the cluster knows ${name} as ${own}, and a member cannot change its address.\n` +
          `    Remedy: fence ${name}, delete that interface, and run \`pulumi up --refresh\` (docs/runbooks/deleted.md#a-member-has-the-wrong-address).`;
  });
}
