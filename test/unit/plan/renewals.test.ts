/** Follows renewed certificates from the ledger, through their markers, to the alarm's metric. */

import {
  formatExpiryMarker,
  formatUtcDay,
  parseExpiryMarkers,
} from "../../../components/contract/stored/expiryMarker.ts";
import {
  describeRenewals,
  listReplacedDays,
  needsReminder,
  updateLedgerCertificates,
  type CurrentCertificate,
} from "../../../components/plan/changes/renewals.ts";
import type { LedgerCertificate } from "../../../components/plan/changes/revocation.ts";
import { findClientCertificateExpiry } from "../../../scripts/agent/upkeep/clientCertificates.ts";
import { createTestCa, type TestCa } from "../../support/agent/testCertificates.ts";

const dayMs = 86_400_000;
const getNoon = (day: number): number => Date.parse("2030-01-01T12:00:00Z") + day * dayMs;
const clients = new Map([
  ["operator", undefined],
  ["shop", undefined],
  ["till", "/till/etcd"],
]);

let ca: TestCa;
beforeAll(async () => {
  ca = await createTestCa("CA");
});

async function issue(
  client: string,
  day: number,
  { subject = client, by = ca, key = 1 } = {},
): Promise<CurrentCertificate> {
  const { certificate: pem } = await by.sign(subject, []);
  return {
    client,
    key,
    pem,
    validityDays: 365,
    endsAt: new Date(getNoon(day + 365)).toISOString(),
  };
}

function isAlarmRaised(key: string, now: number, thresholdDays: number): boolean {
  const end = findClientCertificateExpiry(parseExpiryMarkers([key]), now) ?? Infinity;
  return Math.floor((end - now) / dayMs) < thresholdDays;
}

/** Runs `pulumi up` daily, with the default settings. */
async function passDays(client: string, count: number) {
  const [alarmDays, changeDays]: [number[], number[]] = [[], []];
  let [current, ledger, stored] = [await issue(client, 0), [] as LedgerCertificate[], ""];
  for (let day = 0; day < count; day += 1) {
    if (Date.parse(current.endsAt) <= getNoon(day + 121)) current = await issue(client, day);
    ledger = updateLedgerCertificates(ledger, [current], getNoon(day));
    const key = formatExpiryMarker({
      name: client,
      day: formatUtcDay(current.endsAt),
      replacedDays: listReplacedDays(current, ledger, [ca.certificate]),
      remindWithinDays: needsReminder(client, clients) ? 30 : undefined,
    });
    if (key !== stored) changeDays.push(day);
    stored = key;
    if (isAlarmRaised(key, getNoon(day), 30)) alarmDays.push(day);
  }
  return { alarmDays, changeDays, ledgerSize: ledger.length };
}

test.each([
  ["shop", [336, 357]],
  ["till", []],
  ["operator", [336, 357]],
])("renewed on day 244, the certificate of %s raises the alarm on days %j", async (name, days) => {
  expect(await passDays(name, 400)).toMatchObject({ alarmDays: days, changeDays: [0, 244] });
});

test("over years, only renewals change the marker, and the ledger does not grow", async () => {
  expect(await passDays("shop", 1200)).toEqual({
    alarmDays: [336, 357, 580, 601, 824, 845, 1068, 1089],
    changeDays: [0, 244, 488, 732, 976],
    ledgerSize: 2,
  });
});

test.each([
  [1, 8],
  [2, 16],
  ...[3, 4, 5, 6, 7, 30, 121, 1000].map((days): [number, number] => [days, 24]),
])("a threshold of %d days gives two separate reminders of %d hours", (days, hours) => {
  const key = `certificates/2099-01-01/operator/replaces/2040-01-01/remind/${days}`;
  const start = Date.parse("2040-01-01T00:30:00Z") - (days + 2) * dayMs;
  const states = Array.from({ length: (days + 4) * 24 }, (_, hour) =>
    Number(isAlarmRaised(key, start + hour * 3_600_000, days)),
  );
  expect(
    states
      .join("")
      .match(/1+/g)
      ?.map((run) => run.length),
  ).toEqual([hours, hours]);
});

test("a revoked key, a dropped CA, another client and the gateway's certificate do not count", async () => {
  const recorded = await Promise.all([
    issue("shop", 1),
    issue("shop", 2, { key: 2, by: await createTestCa("CA") }),
    issue("till", 3, { key: 2 }),
    issue("shop", 4, { key: 2, subject: "" }),
    issue("shop", 5, { key: 2 }),
  ]);
  const current = await issue("shop", 244, { key: 2 });
  expect(listReplacedDays(current, recorded, [ca.certificate])).toEqual(["2031-01-06"]);
});

test("after daily renewals the key fits S3, and begins as older agents expect", () => {
  const replacedDays = Array.from({ length: 365 }, (_, day) => formatUtcDay(getNoon(day)));
  const name = `consumer-${"a".repeat(63)}`;
  const key = formatExpiryMarker({ name, day: "2031-01-01", replacedDays, remindWithinDays: 30 });
  expect(key.length).toBeLessThanOrEqual(1024);
  expect(key).toMatch(/^certificates\/2031-01-01\/.*\/2030-01-01_.*_2030-12-31\/remind\/30$/);
});

test("the run names each renewed certificate and its deadline, once", async () => {
  const issueAll = (day: number, ofShop: number) =>
    Promise.all([
      issue("operator", day),
      issue("shop", ofShop),
      issue("till", day),
      issue("till", day, { subject: "" }),
    ]);
  const [recorded, current] = [await issueAll(0, -200), await issueAll(244, 244)];
  const describeAfter = (earlier: LedgerCertificate[]) =>
    describeRenewals(
      { current, recorded: earlier, clients, trustedCaPems: [ca.certificate] },
      getNoon(244),
    );
  expect(describeAfter(recorded)?.split("\n")).toEqual([
    "This run renews the certificates of these clients:",
    "  operator: deliver it before 2031-01-01, when the old one expires",
    "  shop: deliver it now: the old one expired on 2030-06-15",
    "  till (gateway): the client must read /till/etcd.gateway again before 2031-01-01, when the old one expires",
    "  till: the client must read /till/etcd again before 2031-01-01, when the old one expires",
  ]);
  expect(describeAfter([])).toBeUndefined();
  expect(describeAfter([...recorded, ...current])).toBeUndefined();
});
