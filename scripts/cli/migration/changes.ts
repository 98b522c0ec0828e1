/** Works out the writes for the new etcd, and groups them into transactions. Pure. */

/** The desired state of a key. */
export interface Change {
  readonly key: Buffer;
  /** Undefined: delete the key. */
  readonly value: Buffer | undefined;
  /** "0" without one. */
  readonly lease: string;
}

/** Within what etcd allows by default: 1.5 MiB, and 128 operations on the way to any one of them, which target.ts nests. */
const most = { operations: 2048, bytes: 2 ** 20 };

const sizeOf = ({ key, value }: Change): number => key.length + (value?.length ?? 0) + 32;
const sum = (changes: Iterable<Change>): number => {
  let bytes = 0;
  for (const change of changes) bytes += sizeOf(change);
  return bytes;
};

/**
 * Packs changes into transactions. Each group is one transaction of the old etcd, and stays together if it fits, so that the new etcd always matches
 * some revision of the old one. If a key changes several times in a transaction, only the last change is made, because etcd allows one.
 */
export function* transactions(
  groups: Iterable<readonly Change[]>,
  limits = most,
): Generator<Change[]> {
  let open = new Map<string, Change>();
  let bytes = 0;
  for (const group of groups) {
    const size = sum(group);
    if (
      open.size > 0 &&
      (open.size + group.length > limits.operations || bytes + size > limits.bytes)
    ) {
      yield [...open.values()];
      open = new Map();
      bytes = 0;
    }
    for (const change of group) {
      // The group may not fit into one transaction.
      if (
        open.size === limits.operations ||
        (open.size > 0 && bytes + sizeOf(change) > limits.bytes)
      ) {
        yield [...open.values()];
        open = new Map();
        bytes = 0;
      }
      open.set(change.key.toString("latin1"), change);
      bytes += sizeOf(change);
    }
  }
  if (open.size > 0) yield [...open.values()];
}

/** A stored key. */
export interface Entry {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly lease: string;
}

/** The keys of an etcd in their order, in pages. */
export type Pages = AsyncIterator<readonly Entry[], undefined>;

/** Reads pages key by key. Only a new page is waited for: there may be millions of keys. */
class Reader {
  readonly #pages: Pages;
  #page: readonly Entry[] | undefined = [];
  #at = 0;

  constructor(pages: Pages) {
    this.#pages = pages;
  }

  /** The next key; undefined at the end, and at the end of a page. */
  get entry(): Entry | undefined {
    return this.#page?.[this.#at];
  }

  get needsPage(): boolean {
    return this.#at === this.#page?.length;
  }

  pass(): void {
    this.#at += 1;
  }

  async turn(): Promise<void> {
    while (this.needsPage) {
      this.#page = (await this.#pages.next()).value;
      this.#at = 0;
    }
  }
}

/** Yields, page by page, the changes that make `there` equal to `wanted`, and the number of keys compared. */
export async function* differences(
  wanted: Pages,
  there: Pages,
): AsyncGenerator<{ readonly changes: readonly Change[]; readonly compared: number }> {
  const [left, right] = [new Reader(wanted), new Reader(there)];
  for (;;) {
    await Promise.all([left.turn(), right.turn()]);
    const changes: Change[] = [];
    let compared = 0;
    while (!left.needsPage && !right.needsPage) {
      const [one, other] = [left.entry, right.entry];
      if (one === undefined && other === undefined) break;
      const order =
        one === undefined ? 1 : other === undefined ? -1 : Buffer.compare(one.key, other.key);
      if (order > 0 && other !== undefined) {
        changes.push({ key: other.key, value: undefined, lease: "0" });
      } else if (one !== undefined) {
        const isRight = order === 0 && other?.value.equals(one.value) && other.lease === one.lease;
        if (isRight !== true) changes.push(one);
      }
      if (order <= 0) left.pass();
      if (order >= 0) right.pass();
      compared += 1;
    }
    if (compared === 0) return;
    yield { changes, compared };
  }
}
