/** The lab daemon's control API, used by fault injection and by `make down`. */

import { z } from "zod";
import type { EmulatedAccountSettings } from "../front/account.ts";
import type { HttpResponse, RawHttpRequest } from "../front/call.ts";
import type { ApiCallLog } from "../front/callLog.ts";
import type { RegionOutageEmulator } from "../front/regionOutage.ts";
import type { ApiFaultInjector } from "../front/weather.ts";
import type { PacketDrop } from "../network/drops.ts";
import { InstanceNoticeKind, type InstanceNoticeScheduler } from "./instanceNotices.ts";
import type { MachineReconcileLoop } from "./reconcileLoop.ts";
import type { S3OutageInjector } from "./s3Outage.ts";
import type { UploadFaultInjector } from "./uploadFaults.ts";

/** Faults that can be injected into machines. Absent in a lab that only emulates the API. */
export interface MachineFaultInjector {
  /** Kills a machine as if its host had died. */
  readonly kill: (machineId: string) => Promise<void>;
  /** Sets the packets that a named fault drops; an empty list clears the fault. */
  readonly drop: (name: string, drops: readonly PacketDrop[]) => Promise<void>;
}

export interface ControlApiDependencies {
  readonly loop: MachineReconcileLoop;
  readonly calls: ApiCallLog;
  readonly account: EmulatedAccountSettings;
  readonly faults: MachineFaultInjector | undefined;
  readonly announcements: InstanceNoticeScheduler;
  /** Deregisters an AMI, as the AMI's owner may do at any time. */
  readonly deregisterImage: (imageId: string) => Promise<void>;
  readonly refusals: S3OutageInjector;
  readonly uploads: UploadFaultInjector;
  readonly weather: ApiFaultInjector;
  readonly regions: RegionOutageEmulator;
  /** Shuts the lab daemon down. */
  readonly shutdown: () => void;
}

const addressListSchema = z.array(z.ipv4()).min(1).max(32);
const packetDropsSchema = z
  .array(z.strictObject({ from: addressListSchema, to: addressListSchema }))
  .max(32);
const uploadPathSchema = z.strictObject({ path: z.string().min(1).max(200) });
const accountSettingsSchema = z
  .strictObject({
    standardVcpus: z.int().min(0),
    elasticAddresses: z.int().min(0),
    metricDelaySeconds: z.int().min(0),
    authenticationFailures: z.int().min(0).max(50),
    pendingVerification: z.boolean(),
    newAccountRetrySeconds: z.int().min(1),
    notOffered: z.record(z.string(), z.array(z.string())),
    denials: z.array(
      z.looseObject({
        Effect: z.literal("Deny"),
        // The lab can match a policy's resource only if it is "*" or all EC2 resources of a
        // type.
        Resource: z.union([z.literal("*"), z.string().regex(/^arn:aws:ec2:\*:\*:[a-z*-]+\/\*$/)]),
      }),
    ),
  })
  .partial();
const noticeRequestSchema = z.strictObject({
  how: z.enum(InstanceNoticeKind),
  seconds: z.int().min(1).max(1_000_000),
});
const refusedAddressesSchema = z.union([z.literal("all"), z.array(z.ipv4()).max(32)]);

function buildJsonResponse(status: number, document: unknown): HttpResponse {
  return {
    status,
    headers: { "content-type": "application/json" },
    body: Buffer.from(`${JSON.stringify(document, undefined, 2)}\n`),
  };
}

/** Handles requests below /_lab/, which only the host may send. Undefined for other paths. */
export async function handleControlRequest(
  request: RawHttpRequest,
  deps: ControlApiDependencies,
): Promise<HttpResponse | undefined> {
  const { pathname } = new URL(request.target, "http://lab");
  if (!pathname.startsWith("/_lab/")) return undefined;
  if (request.fromMachine)
    return buildJsonResponse(403, { error: "the lab's controls are not for its machines" });
  const route = `${request.method} ${pathname}`;
  switch (route) {
    case "GET /_lab/world":
      return buildJsonResponse(200, { world: deps.loop.world, observed: deps.loop.observed });
    case "GET /_lab/machines":
      return buildJsonResponse(200, listMachineStatuses(deps.loop));
    case "GET /_lab/calls":
      return buildJsonResponse(200, deps.calls.all());
    case "GET /_lab/account":
      return buildJsonResponse(200, deps.account);
    case "POST /_lab/account": {
      const body = parseJsonBody(request, accountSettingsSchema);
      if (body.data === undefined) return buildJsonResponse(400, { error: body.error });
      return buildJsonResponse(200, Object.assign(deps.account, body.data));
    }
    case "GET /_lab/s3/uploads":
      return buildJsonResponse(200, deps.uploads.listStalled());
    case "GET /_lab/s3/uploads/unanswered":
      return buildJsonResponse(200, deps.uploads.droppedStatuses);
    case "POST /_lab/s3/uploads/unanswered":
    case "POST /_lab/s3/uploads/hold": {
      const body = parseJsonBody(request, uploadPathSchema);
      if (body.data === undefined) return buildJsonResponse(400, { error: body.error });
      if (route.endsWith("/hold")) deps.uploads.stallUploads(body.data.path);
      else deps.uploads.dropResponses(body.data.path);
      return buildJsonResponse(200, body.data);
    }
    case "POST /_lab/s3/uploads/cut": {
      const cut = deps.uploads.listStalled();
      deps.uploads.stallUploads(undefined);
      return buildJsonResponse(200, { cut });
    }
    case "POST /_lab/outage/listings":
    case "POST /_lab/outage/hang":
      deps.refusals.partialOutage = route.endsWith("/hang") ? "hang" : "listings";
      return buildJsonResponse(200, { outage: deps.refusals.partialOutage });
    case "POST /_lab/launches/refuse":
    case "POST /_lab/launches/allow":
      deps.weather.refusesLaunches = route.endsWith("/refuse");
      return buildJsonResponse(200, { refused: deps.weather.refusesLaunches });
    case "POST /_lab/shutdown":
      // Shut down only after the response has been sent.
      setImmediate(deps.shutdown);
      return buildJsonResponse(200, { shutdown: true });
  }
  const zone = /^POST \/_lab\/zones\/([a-z0-9-]+)\/(cut|heal)$/.exec(route);
  if (zone !== null) {
    deps.loop.setZonePartitioned(zone[1] ?? "", zone[2] === "cut");
    return buildJsonResponse(200, { zone: zone[1], cut: zone[2] === "cut" });
  }
  const ebs = /^POST \/_lab\/zones\/([a-z0-9-]+)\/volumes\/(stall|resume)$/.exec(route);
  if (ebs !== null) {
    deps.loop.setVolumesStalled(ebs[1] ?? "", ebs[2] === "stall");
    return buildJsonResponse(200, { zone: ebs[1], stalled: ebs[2] === "stall" });
  }
  const region = /^POST \/_lab\/region\/([a-z]+(?:-[a-z]+)+-\d)$/.exec(route)?.[1];
  if (region !== undefined) {
    deps.regions.activeRegion = region;
    deps.loop.requestReconcile();
    return buildJsonResponse(200, { region });
  }
  const refuse = /^POST \/_lab\/s3\/(refuse|serve)$/.exec(route);
  if (refuse !== null) {
    const body =
      refuse[1] === "refuse" ? parseJsonBody(request, refusedAddressesSchema) : { data: [] };
    if (body.data === undefined) return buildJsonResponse(400, { error: body.error });
    deps.refusals.set(body.data);
    return buildJsonResponse(200, { refused: body.data });
  }
  const weather = /^POST \/_lab\/weather\/(\d{1,9}|calm)$/.exec(route);
  if (weather !== null) {
    deps.weather.set(weather[1] === "calm" ? undefined : Number(weather[1]));
    return buildJsonResponse(200, { weather: weather[1] });
  }
  const image = /^POST \/_lab\/images\/(ami-[0-9a-z]+)\/deregister$/.exec(route)?.[1];
  if (image !== undefined) {
    await deps.deregisterImage(image);
    return buildJsonResponse(200, { deregistered: image });
  }
  const fault = /^POST \/_lab\/drops\/([a-z0-9-]{1,40})\/(set|clear)$/.exec(route);
  if (fault !== null) {
    const body = fault[2] === "set" ? parseJsonBody(request, packetDropsSchema) : { data: [] };
    if (body.data === undefined) return buildJsonResponse(400, { error: body.error });
    if (deps.faults === undefined) return buildJsonResponse(409, { error: noMachinesMessage });
    await deps.faults.drop(fault[1] ?? "", body.data);
    return buildJsonResponse(200, { name: fault[1], drops: body.data });
  }
  const machine = /^POST \/_lab\/machines\/(i-[0-9a-f]+)\/(kill|announce)$/.exec(route);
  if (machine !== null) {
    const id = machine[1] ?? "";
    if (deps.loop.world?.machines.some((one) => one.id === id) !== true) {
      return buildJsonResponse(404, { error: `there is no machine ${id}` });
    }
    if (machine[2] === "announce") return postInstanceNotice(request, deps, id);
    if (deps.faults === undefined) return buildJsonResponse(409, { error: noMachinesMessage });
    await deps.faults.kill(id);
    deps.loop.requestReconcile();
    return buildJsonResponse(200, { killed: id });
  }
  return buildJsonResponse(404, { error: `the lab has no ${route}` });
}

/** Posts a spot or maintenance notice for a machine, and schedules the kill. */
function postInstanceNotice(
  request: RawHttpRequest,
  deps: ControlApiDependencies,
  id: string,
): HttpResponse {
  const body = parseJsonBody(request, noticeRequestSchema);
  if (body.data === undefined) return buildJsonResponse(400, { error: body.error });
  const { how, seconds } = body.data;
  const instance = deps.loop.snapshot?.ec2.instances.find(({ InstanceId }) => InstanceId === id);
  if (how !== InstanceNoticeKind.Maintenance && instance?.InstanceLifecycle !== "spot") {
    return buildJsonResponse(409, {
      error: `this notice is only for spot instances, and ${id} is not one`,
    });
  }
  const kill = (): void => {
    // The machine may have been terminated before the notice was due.
    deps.faults?.kill(id).catch(() => undefined);
    deps.loop.requestReconcile();
  };
  return buildJsonResponse(200, deps.announcements.announce(id, how, seconds, kill));
}

const noMachinesMessage = "this lab has records only, no machines";

/** Parses a request's JSON body, or returns why the body is invalid. */
function parseJsonBody<T>(
  request: RawHttpRequest,
  schema: z.ZodType<T>,
): { data: T } | { data: undefined; error: string } {
  try {
    return { data: schema.parse(JSON.parse(request.body.toString())) };
  } catch (error) {
    return { data: undefined, error: String(error) };
  }
}

function listMachineStatuses(loop: MachineReconcileLoop) {
  const { world, observed } = loop;
  return (world?.machines ?? []).map((machine) => {
    const interfaces = (world?.vpcs ?? [])
      .flatMap((vpc) => vpc.interfaces)
      .filter((one) => machine.interfaceIds.includes(one.id));
    return {
      ...machine,
      address: interfaces[0]?.address,
      publicAddress: interfaces[0]?.publicAddress,
      ...observed.machines[machine.id],
      disks: (world?.disks ?? [])
        .filter((disk) => disk.attachedTo?.machineId === machine.id)
        .map((disk) => ({ ...disk, ...observed.disks[disk.id] })),
    };
  });
}
