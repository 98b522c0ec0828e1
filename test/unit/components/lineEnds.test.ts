/** Tests the component in a checkout whose scripts have Windows' line ends. */

import fs from "node:fs";

import { recordCluster } from "../../support/cluster.ts";

test("scripts with CRLF give the same resources as scripts with LF", async () => {
  const inputs = async (): Promise<Record<string, unknown>> => {
    const { resources } = await recordCluster();
    const custom = resources.filter((each) => each.custom);
    return Object.fromEntries(custom.map((each) => [`${each.type} ${each.name}`, each.inputs]));
  };
  const expected = await inputs();
  const read = fs.readFileSync;
  let converted = 0;
  const spy = jest.spyOn(fs, "readFileSync").mockImplementation((path, options) => {
    const content = read(path, options);
    if (!/\.(sh|py|mjs)$/.test(String(path))) return content;
    converted += 1;
    return content.toString().replaceAll("\n", "\r\n");
  });
  try {
    expect(await inputs()).toEqual(expected);
    expect(converted).toBeGreaterThan(0);
  } finally {
    spy.mockRestore();
  }
});
