/** Tests how a member learns when clients' certificates expire. */

import { readClientCertificateExpiry } from "../../../../scripts/agent/upkeep/clientCertificates.ts";

it("takes the first day, lists every ten minutes, and keeps its answer while the bucket is away", async () => {
  const keys = jest.fn<Promise<string[]>, [string]>();
  const at = async (minutes: number) => {
    jest.spyOn(performance, "now").mockReturnValue(minutes * 60_000);
    return new Date((await readClientCertificateExpiry({ keys }, 0)) ?? 0)
      .toISOString()
      .slice(0, 10);
  };
  keys.mockResolvedValueOnce([
    "certificates/2031-05-01/operator",
    "certificates/2030-02-03/consumer-app",
    "certificates/junk",
  ]);
  keys.mockRejectedValueOnce(new Error("away"));
  keys.mockResolvedValueOnce(["certificates/2031-05-01/operator"]);
  expect([await at(0), await at(9), await at(11), await at(12)]).toEqual([
    "2030-02-03",
    "2030-02-03",
    "2030-02-03",
    "2031-05-01",
  ]);
  jest.restoreAllMocks();
});
