/** Tests the decisions on AWS's maintenance and spot notices. */

import { chooseNoticeReaction } from "../../../../../scripts/agent/decisions/member/notices.ts";

const now = Date.parse("2026-01-01T00:00:00Z");
const kindOf = (notices: Partial<Parameters<typeof chooseNoticeReaction>[0]>): string =>
  chooseNoticeReaction({ atRisk: false, ...notices }, now).kind;

describe("AWS announces", () => {
  it("nothing: no action", () => {
    expect(kindOf({})).toBe("stay");
  });

  it("a spot machine's end: it hands leadership over, keeps serving, and leaves the balancer 46 s before", () => {
    expect(kindOf({ interruptedAt: now + 120_000 })).toBe("endsSoon");
    expect(kindOf({ interruptedAt: now + 46_001 })).toBe("endsSoon");
    expect(kindOf({ interruptedAt: now + 46_000 })).toBe("leave");
    expect(kindOf({ interruptedAt: now - 1 })).toBe("leave");
  });

  it("a possible interruption: it hands leadership over, and is not replaced by a machine with the same risk", () => {
    expect(kindOf({ atRisk: true })).toBe("handOver");
  });

  it("maintenance: it is replaced in its turn; a spot machine's end takes precedence", () => {
    const event = { code: "instance-retirement", notBefore: now + 86_400_000 };
    expect(chooseNoticeReaction({ event, atRisk: true }, now)).toEqual({
      kind: "replace",
      because: "AWS has scheduled instance-retirement for this machine at 2026-01-02T00:00:00.000Z",
    });
    expect(kindOf({ event, interruptedAt: now + 120_000 })).toBe("endsSoon");
  });
});
