/** Tests what clients of the JSON gateway get under access control. */

import { deriveUserPassword } from "../../../components/contract/userPassword.ts";
import { recordCluster } from "../../support/cluster.ts";
import { resolve } from "../../support/recordingMocks.ts";

jest.mock("../../../components/artifacts/machineFiles.ts", () => ({
  ...jest.requireActual<object>("../../../components/artifacts/machineFiles.ts"),
  locateAgentBundle: () => ({ path: "/agent.tar.gz", sha256: "a".repeat(64) }),
}));

test("the formula for passwords is fixed, and ignores a final newline", () => {
  // printf patroni | openssl dgst -sha256 -hmac key -binary | basenc --base64url
  expect(deriveUserPassword("key\n", "patroni")).toBe(
    "MnqQkAA8R_ozmU8NX5wW5YbtSLdBIyXJjRneVSMJAIM",
  );
});

test("each user has a secret password that the agents can derive, and a nameless certificate", async () => {
  const accessControl = { enabled: true, users: { patroni: [], reports: [] } };
  const found = await recordCluster({ grpcGateway: true, accessControl });
  const inputsOf = (name: string) => found.resources.find((each) => each.name === name)?.inputs;
  const config = JSON.parse(String(inputsOf("etcd-m2-config")?.["content"])) as { access: object };
  expect(config.access).toMatchObject({ passwordKey: "/etcd/m2/password-key" });
  const parameter = inputsOf("etcd-m2-password-key");
  expect(parameter).toMatchObject({ name: "/etcd/m2/password-key", type: "SecureString" });

  const connections = Object.entries(found.result.gatewayConnections);
  expect(connections.map(([name]) => name)).toEqual(["patroni", "reports"]);
  for (const [username, connection] of connections) {
    const password = deriveUserPassword(String(parameter?.["value"]), username);
    expect(await resolve(connection)).toMatchObject({
      secret: true,
      value: { username, password },
    });
    expect(JSON.stringify(found.resources)).not.toContain(password);
    const request = found
      .all("tls:index/certRequest:CertRequest")
      .find(({ name }) => name === `etcd-tls-gateway-${username}`);
    expect(request?.inputs["subject"]).toEqual({ commonName: "", organization: "etcd" });
  }
});
