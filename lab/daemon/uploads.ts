import type { IncomingMessage } from "node:http";

/** A put that was stopped half-way. */
export interface HeldUpload {
  readonly target: string;
  /** The machine's address. */
  readonly address: string;
}

/**
 * Stalls uploads to S3 half-way and then cuts them, as if the network or the machine failed in the middle of a file. It affects only machines'
 * uploads whose path contains a given text.
 */
export class Uploads {
  #text: string | undefined;
  readonly #held = new Map<IncomingMessage, HeldUpload>();

  /** Stalls uploads to such paths from now on; undefined ends that, and cuts the stalled ones. */
  hold(text: string | undefined): void {
    this.#text = text;
    if (text !== undefined) return;
    for (const incoming of this.#held.keys()) incoming.destroy();
    this.#held.clear();
  }

  /** The uploads that are stalled now. */
  held(): HeldUpload[] {
    return [...this.#held.values()];
  }

  /** Whether a request is to be stopped half-way. */
  concerns({ method, url, headers }: IncomingMessage): boolean {
    return (
      this.#text !== undefined &&
      method === "PUT" &&
      decodeURIComponent(url ?? "").includes(this.#text) &&
      Number(headers["content-length"] ?? 0) > 1
    );
  }

  /** Reads half of a request's body and then stops; the sender sees a stalled server. */
  stop(incoming: IncomingMessage, address: string): void {
    const half = Number(incoming.headers["content-length"]) / 2;
    let length = 0;
    incoming.on("data", (part: Buffer) => {
      length += part.length;
      if (length < half || this.#held.has(incoming)) return;
      incoming.pause();
      this.#held.set(incoming, { target: incoming.url ?? "", address });
    });
    incoming.on("close", () => this.#held.delete(incoming));
    incoming.on("error", () => this.#held.delete(incoming));
  }
}
