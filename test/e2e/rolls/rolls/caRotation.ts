/** The rotation of a certificate authority under load. */

import assert from "node:assert/strict";
import { bringTo, roll, rolls, untilAllWell } from "../harness/roll.ts";
import type { Settings } from "../harness/stack.ts";
import { certificateRoll, expiryMarkerChange, ofLeaves, shownBy } from "./certificates.ts";
import { keyRecordChange, membersChange } from "./flags.ts";

const setting = "etcd-cluster:certificateAuthorities";

/** The authorities that these rolls go through; a new cluster has the first. */
const way = ["1", "1+2", "2+1", "2", "2+3", "3+2"] as const;

/** One step from the present authorities to the nearest of some later ones. */
function towards(...goals: readonly (typeof way)[number][]): (now: Settings) => Settings {
  return (now) => {
    if (goals.some((goal) => goal === now[setting])) return {};
    const at = way.findIndex((each) => each === (now[setting] ?? "1"));
    const isAhead = goals.some((goal) => way.indexOf(goal) > at);
    assert.ok(isAhead, `the cluster is past ${goals.join(" and ")}`);
    return { [setting]: way[at + 1] };
  };
}

/** Rotates an authority in three steps; in each, clients use the outputs of the step before. */
export function caRolls(): void {
  roll(
    certificateRoll({
      name: "ca-trust",
      what: "a second authority: clients are told to trust both",
      change: { [setting]: "1+2" },
      preview: [
        ofLeaves("create", "privateKey:PrivateKey", "@2"),
        { op: "create", resource: /^tls:\S+ etcd-tls-(client|peer)-ca-2$/, count: 7 },
        { op: "create", resource: /^aws:ssm\/\S+ etcd-m\d-(server|peer|agent)-key-2$/, count: 9 },
        keyRecordChange,
        ...membersChange(3),
      ],
      expected: { certificates: "same", keys: "same" },
    }),
  );
  roll(
    certificateRoll({
      name: "ca-reissue",
      what: "the second authority signs: all members have other keys and certificates",
      given: towards("1+2"),
      change: { [setting]: "2+1" },
      preview: [
        ofLeaves("create", "certRequest:CertRequest", "@2"),
        ofLeaves("create", "locallySignedCert:LocallySignedCert", "@2"),
        ofLeaves("delete", "certRequest:CertRequest", ""),
        ofLeaves("delete", "locallySignedCert:LocallySignedCert", ""),
        expiryMarkerChange,
        keyRecordChange,
        ...membersChange(3),
      ],
      expected: { certificates: "new", keys: "new" },
      look: async (_, after) => {
        for (const { certificates } of after.values()) {
          for (const text of Object.values(certificates)) assert.match(text, /CA 2$/);
        }
        return Promise.resolve();
      },
    }),
  );
  roll(
    certificateRoll({
      name: "ca-drop",
      what: "the first authority is dropped: what it has signed is turned away",
      given: towards("2+1"),
      change: { [setting]: "2" },
      preview: [
        ofLeaves("delete", "privateKey:PrivateKey", ""),
        { op: "delete", resource: /^tls:\S+ etcd-tls-client-ca$/, count: 1 },
        { op: "delete", resource: /^aws:ssm\/\S+ etcd-m\d-(server|peer|agent)-key$/, count: 9 },
        // The operator's earlier certificate is revoked with its CA, so the marker stops listing it.
        expiryMarkerChange,
        keyRecordChange,
        ...membersChange(3),
      ],
      expected: { certificates: "same", keys: "same" },
    }),
  );
  rolls.step("ca-refused", async () => {
    const stack = await rolls.lab();
    await bringTo(stack, towards("2"));
    const now = stack.settings[setting];
    for (const [wrong, output] of [
      ["2+1", /never trusted again/],
      ["3", /2\+3 comes next/],
      ["3+2", /2\+3 comes next/],
    ] as const) {
      stack.set({ [setting]: wrong });
      assert.match(await stack.refusedPreview(), output);
    }
    stack.set({ [setting]: now });
    assert.deepEqual(await stack.left(), []);
  });
  const anySuffix = String.raw`(@\d+)?`;
  roll(
    certificateRoll({
      name: "ca-killed",
      what: "`pulumi up` is killed when one member shows the next authority and the others the one before; the next `up` finishes",
      given: towards("1+2", "2+3"),
      change: towards("2+1", "3+2"),
      preview: [
        ...["certRequest:CertRequest", "locallySignedCert:LocallySignedCert"].flatMap((type) => [
          ofLeaves("create", type, anySuffix),
          ofLeaves("delete", type, anySuffix),
        ]),
        expiryMarkerChange,
        keyRecordChange,
        ...membersChange(3),
      ],
      act: async (stage) => {
        const { stack, note } = stage;
        const before = await shownBy(stage, "m1");
        const up = stack.start();
        await up.until("m1 to show another certificate", 600, async () => {
          const now = await shownBy(stage, "m1");
          return now.certificates["server"] !== before.certificates["server"];
        });
        await up.kill();
        note("recovered", (await stack.recover()).trim().split("\n").at(-1) ?? "");
        await untilAllWell(stage);
        await stack.apply();
      },
      expected: { certificates: "new", keys: "new" },
    }),
  );
}
