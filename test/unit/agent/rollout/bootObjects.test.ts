/** Tests that the agent keeps a serving machine if the next one could not boot. */

import { SuccessorCheck } from "../../../../scripts/agent/rollout/bootObjects.ts";
import { convergeMember, type ConvergeMode } from "../../../../scripts/agent/rollout/converge.ts";
import { fakeKeyArn, FakeS3 } from "../../../support/agent/fakeS3.ts";
import { config } from "../config.ts";

const imageId = "ami-0123456789abcdef0";
const passwordKey = "/dev/m1/password-key";
const base = config();
const machineConfig = {
  ...base,
  machine: { ...base.machine, imageId },
  access: { ...base.access, enabled: true, passwordKeys: [passwordKey] },
} as typeof base;
const mockWorld = { config: machineConfig, service: "", drift: undefined as string | undefined };

jest.mock("etcd3", () => ({}));
jest.mock("../../../../scripts/agent/adapters/os/log.ts");
jest.mock("../../../../scripts/agent/adapters/os/files.ts", () => ({
  readFileIfExists: () => "old",
}));
jest.mock("../../../../scripts/agent/adapters/os/systemd.ts", () => ({
  queryEtcdServiceState: () => mockWorld.service,
}));
jest.mock("../../../../scripts/agent/adapters/aws/recordStore.ts", () => ({
  requireClusterRecord: () => ({}),
}));
jest.mock("../../../../scripts/agent/adapters/machine/desiredState.ts", () => ({
  loadDesiredState: () => mockWorld,
}));
jest.mock("../../../../scripts/agent/adapters/machine/tlsFiles.ts", () => ({
  findFutureNotBefore: () => undefined,
}));
jest.mock("../../../../scripts/agent/adapters/volume/device.ts", () => ({
  readVolumeIdInUse: () => undefined,
}));
jest.mock("../../../../scripts/agent/rollout/caRotation.ts");
jest.mock("../../../../scripts/agent/rollout/observe.ts");
jest.mock("../../../../scripts/agent/decisions/rollout/rollingUpdate.ts", () => ({
  decideMemberUpdate: () => ({ kind: "apply" }),
  requiresEtcdStop: () => false,
}));
jest.mock("../../../../scripts/agent/rollout/replaceMachine.ts", () => ({
  readReplacementRequest: () => undefined,
  requireTerminatePermission: () => undefined,
  findReplacementReason: () => mockWorld.drift,
}));
jest.mock("../../../../scripts/agent/adapters/machine/artifacts.ts", () => ({
  fetchArtifacts: () => Promise.reject(new Error("goes ahead")),
}));

const s3 = new FakeS3();
beforeAll(() => s3.start());
afterAll(() => s3.stop());

const { artifacts, bucket, region } = mockWorld.config;
const artifact = `artifacts/${artifacts.etcd.sha256}`;
const [approved, wanted] = ["config/m1/approved", "config/m1/wanted"];

/** The name of the error with which AWS answers, by parameter or image. */
const errors = new Map<string, string>();
let imageStates: string[] = [];

function answerLookup<T>(subject: string, answer: T): Promise<T> {
  const name = errors.get(subject);
  if (name === undefined) return Promise.resolve(answer);
  return Promise.reject(Object.assign(new Error("its own words"), { name }));
}

const clients = {
  ssm: () => ({
    send: ({ input }: { input: { Name: string } }) =>
      answerLookup(input.Name, { Parameter: { Value: "PRIVATE KEY-----" } }),
  }),
  // The image is deprecated, so EC2 lists it only on request.
  ec2: () => ({
    send: ({ input }: { input: { IncludeDeprecated?: boolean } }) => {
      const listed = input.IncludeDeprecated === true ? imageStates : [];
      return answerLookup(imageId, { Images: listed.map((State) => ({ State })) });
    },
  }),
};
const buildMachine = () => ({ member: "m1", bucket: s3.bucket, clients }) as never;

beforeEach(() => {
  errors.clear();
  imageStates = ["available"];
  Object.assign(mockWorld, { service: "active", drift: "another image" });
  s3.archived.clear();
  s3.storeIsDown = false;
  s3.keyState = "Enabled";
  for (const { sha256 } of Object.values(artifacts)) s3.put(`artifacts/${sha256}`, "archive");
  for (const key of [approved, wanted, "config/m1/old.json", "config/m1/new.json"])
    s3.put(key, "old\n");
});

function attemptUpdate(mode: ConvergeMode): Promise<unknown> {
  const desired = { config: mockWorld.config, sha256: mode === "replace" ? "old" : "new" };
  return convergeMember(buildMachine(), desired, mode).catch(
    (error: unknown) => (error as Error).message,
  );
}

const kept = "m1 keeps its machine, because no other could launch:";
const lacks = (key: string) =>
  `${kept} the bucket lacks ${key}, which it boots from. Remedy: run \`pulumi up --refresh\``;

it.each<[ConvergeMode, string, boolean]>([
  ["replace", artifact, true],
  ["replace", approved, true],
  ["replace", "config/m1/old.json", true],
  ["replace", wanted, false],
  ["converge", artifact, true],
  ["converge", "config/m1/new.json", true],
  ["converge", "config/m1/old.json", false],
  ["converge", approved, false],
])("%s without %s keeps the machine: %s", async (mode, key, isKept) => {
  s3.objects.delete(key);
  expect(await attemptUpdate(mode)).toBe(isKept ? lacks(key) : "goes ahead");
});

it("needs `wanted` if `approved` follows it", async () => {
  s3.put(approved, "wanted\n");
  s3.objects.delete(wanted);
  expect(await attemptUpdate("replace")).toBe(lacks(wanted));
});

it.each([artifact, approved])("keeps the machine if %s is archived", async (key) => {
  s3.archived.add(key);
  expect(await attemptUpdate("replace")).toBe(
    `${kept} S3 has archived ${key}, which it boots from. Remedy: run \`aws s3 rm s3://${bucket}/${key} --region ${region}\`, then \`pulumi up --refresh\``,
  );
});

it("keeps the machine while the bucket's KMS key is disabled", async () => {
  s3.keyState = "Disabled";
  expect(await attemptUpdate("converge")).toBe(
    `${kept} s3://bucket/config/m1/new.json cannot be read: KMS.DisabledException: ${fakeKeyArn} is disabled. Remedy: run \`aws kms enable-key\` for that key`,
  );
});

it.each([
  ["the lookup fails", () => (s3.storeIsDown = true)],
  ["etcd is down", () => (mockWorld.service = "failed")],
  ["the machine stays", () => (mockWorld.drift = undefined)],
])("blocks nothing if %s", async (_, arrange) => {
  s3.objects.delete(artifact);
  arrange();
  expect(await attemptUpdate("converge")).toBe("goes ahead");
});

const { peerKey } = machineConfig.parameters;
const lacksParameter = (name: string) =>
  `${kept} Parameter Store lacks ${name}. Remedy: run \`pulumi up --refresh\``;

it.each([...Object.values(machineConfig.parameters), passwordKey])(
  "keeps the machine without %s",
  async (name) => {
    errors.set(name, "ParameterNotFound");
    expect(await attemptUpdate("replace")).toBe(lacksParameter(name));
    expect(await attemptUpdate("converge")).toBe(lacksParameter(name));
  },
);

it("keeps the machine if only SSM knows yet that the KMS key is disabled", async () => {
  errors.set(peerKey, "InvalidKeyId");
  expect(await attemptUpdate("replace")).toBe(
    `${kept} the KMS key of ${peerKey} cannot be used. Remedy: bring the key back, see \`etcd-cluster runbook something-was-deleted\`. SSM says: its own words`,
  );
});

it.each([[[]], [["deregistered"]]])(
  "keeps the machine if EC2 lists its image as %j",
  async (states) => {
    imageStates = states;
    expect(await attemptUpdate("replace")).toBe(
      `${kept} the image ${imageId} is not available. Remedy: set amiId to a current image of Debian 13, and run \`pulumi up\``,
    );
  },
);

it.each([
  [peerKey, "AccessDeniedException"],
  [peerKey, "TimeoutError"],
  [imageId, "UnauthorizedOperation"],
  [imageId, "RequestLimitExceeded"],
])("blocks nothing if the lookup of %s fails with %s", async (subject, name) => {
  errors.set(subject, name);
  expect(await attemptUpdate("replace")).toBe("goes ahead");
});

it("does not take a later timeout for a repair, nor a lasting denial for a fault", async () => {
  const check = new SuccessorCheck(buildMachine());
  const findRefusal = () => check.findRefusal({ config: machineConfig, sha256: "old" });
  errors.set(imageId, "UnauthorizedOperation").set(peerKey, "ParameterNotFound");
  expect(await findRefusal()).toBe(lacksParameter(peerKey));
  errors.set(peerKey, "TimeoutError");
  expect(await findRefusal()).toBe(lacksParameter(peerKey));
  errors.delete(peerKey);
  expect(await findRefusal()).toBeUndefined();
});
