/** Emulates AWS's spot and maintenance notices. */

import { randomBytes } from "node:crypto";

/** What AWS can announce about a machine. */
export const Announcement = {
  /** A spot machine is interrupted at the given time, on AWS two minutes later. */
  Spot: "spot",
  /** A spot machine is more likely than others to be interrupted; perhaps nothing happens. */
  Rebalance: "rebalance",
  /** The host is retired: at the time, which on AWS is days away, the machine is switched off. */
  Maintenance: "maintenance",
} as const;
export type Announcement = (typeof Announcement)[keyof typeof Announcement];

/** The notices for one machine, in the format of its metadata service. */
export interface Announced {
  readonly interruption?: { readonly action: "terminate"; readonly time: string };
  readonly rebalance?: { readonly noticeTime: string };
  readonly maintenance?: Readonly<Record<string, string>>;
}

/** `2026-01-21T09:00:43Z`, as the spot documents write a time. */
const seconds = (time: Date): string => time.toISOString().replace(/\.\d+Z$/, "Z");

/** `21 Jan 2026 09:00:43 GMT`, as events write one. */
const words = (time: Date): string => time.toUTCString().replace(/^\w+, /, "");

function documentsOf(how: Announcement, now: Date, at: Date): Announced {
  switch (how) {
    case Announcement.Spot:
      return { interruption: { action: "terminate", time: seconds(at) } };
    case Announcement.Rebalance:
      return { rebalance: { noticeTime: seconds(now) } };
    case Announcement.Maintenance:
      return {
        maintenance: {
          NotBefore: words(at),
          Code: "instance-retirement",
          Description: "The instance is running on degraded hardware",
          EventId: `instance-event-0${randomBytes(8).toString("hex")}`,
          State: "active",
        },
      };
  }
}

/** Announces the end of machines, and ends them at the announced time. */
export class Announcements {
  readonly #announced = new Map<string, Announced>();

  /** A machine's notices. */
  of(instanceId: string): Announced {
    return this.#announced.get(instanceId) ?? {};
  }

  /** Announces it now; `end` is called at the announced time, unless it is only a rebalance recommendation. */
  announce(instanceId: string, how: Announcement, inSeconds: number, end: () => void): Announced {
    const now = new Date();
    const news = documentsOf(how, now, new Date(now.getTime() + inSeconds * 1000));
    this.#announced.set(instanceId, { ...this.of(instanceId), ...news });
    if (how !== Announcement.Rebalance) setTimeout(end, inSeconds * 1000).unref();
    return news;
  }
}
