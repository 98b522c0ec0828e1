/** Puts the lab's services together, and starts and stops them. */

import { mkdirSync, writeFileSync } from "node:fs";
import type { Server } from "node:http";
import { join } from "node:path";
import { serveDebianArchive } from "../archive/serve.ts";
import { DebianArchiveCache } from "../archive/store.ts";
import { findDebianUpstream } from "../archive/upstream.ts";
import { createAwsEmulator, type AwsEmulator } from "../front/assemble.ts";
import { readConsoleOutput } from "../machines/console.ts";
import { findBotocoreModels, MotoServer } from "../front/moto.ts";
import { closeHttpServer, startHttpServer, type HttpRequestHandler } from "../front/server.ts";
import { InstanceNoticeScheduler } from "./instanceNotices.ts";
import { handleControlRequest, type MachineFaultInjector } from "./controlApi.ts";
import { InstanceMetadataService } from "./imds.ts";
import { ImdsInstanceLookup } from "./instanceLookup.ts";
import { MachineReconcileLoop } from "./reconcileLoop.ts";
import type { MachineBackend } from "./machineBackend.ts";
import { S3OutageInjector } from "./s3Outage.ts";
import { buildStatusCheckData, statusCheckIntervalMs } from "./statusChecks.ts";
import { UploadFaultInjector } from "./uploadFaults.ts";

/** Where and how a lab runs. Tests pass their own ports and folders. */
export interface LabDaemonOptions {
  readonly region: string;
  readonly frontPort: number;
  readonly motoPort: number;
  readonly runFolder: string;
  /** Unix sockets for the machines' router; absent in a lab without machines. */
  readonly sockets?: { readonly front: string; readonly imds: string };
  /**
   * The socket that serves Debian's archive to machines, and its cache folder; absent in a lab
   * without machines.
   */
  readonly archive?: { readonly socket: string; readonly folder: string };
  /** Python with moto: the interpreter, or the folder moto is installed in. */
  readonly python: { readonly interpreter?: string; readonly site?: string };
  readonly backend: MachineBackend;
  /** Injects faults into machines; absent in a lab without machines. */
  readonly faults?: MachineFaultInjector;
  readonly log: (line: string) => void;
  /** Called when the lab is told to shut down, or cannot continue. */
  readonly onShutdown: (reason: string) => void;
}

export class LabDaemon {
  readonly assembly: AwsEmulator;
  readonly loop: MachineReconcileLoop;
  readonly endpoint: string;
  private readonly moto: MotoServer;
  private readonly servers: Server[] = [];
  private readonly announcements = new InstanceNoticeScheduler();
  private statusCheckTimer: NodeJS.Timeout | undefined;

  private constructor(options: LabDaemonOptions, moto: MotoServer) {
    this.moto = moto;
    this.endpoint = `http://127.0.0.1:${options.frontPort}`;
    this.assembly = createAwsEmulator({
      moto,
      region: options.region,
      models: findBotocoreModels(options.python),
      endpoint: this.endpoint,
      callFile: join(options.runFolder, "calls.jsonl"),
      saveGroups: (groups) => {
        writeFileSync(
          join(options.runFolder, "autoscaling.json"),
          `${JSON.stringify(groups, undefined, 2)}\n`,
        );
      },
      changed: (call) => {
        this.loop.changed(call);
      },
      readConsoleOutput: async (id) =>
        readConsoleOutput(this.loop.observed.machines[id]?.leaderPid),
      targetHealth: (arn) => this.loop.observed.targets[arn],
      log: options.log,
    });
    const { engine, credentials, clients, weather, regions } = this.assembly;
    const { backend, log } = options;
    const seed = process.env["WEATHER"] ?? "";
    if (/^\d+$/.test(seed)) {
      weather.set(Number(seed));
      log(`AWS's weather: WEATHER=${seed}`);
    }
    this.loop = new MachineReconcileLoop({
      clients,
      engine,
      credentials,
      weather,
      backend,
      regions,
      log,
    });
  }

  /** Starts moto, the API server and the reconcile loop; resolves when the API responds. */
  static async start(options: LabDaemonOptions): Promise<LabDaemon> {
    mkdirSync(options.runFolder, { recursive: true });
    const { interpreter, site } = options.python;
    const moto = await MotoServer.start({
      port: options.motoPort,
      logFile: join(options.runFolder, "moto.log"),
      ...(interpreter === undefined ? {} : { python: interpreter }),
      ...(site === undefined ? {} : { site }),
    });
    moto.onExit((code) => {
      options.onShutdown(`moto ended with ${code ?? "a signal"}`);
    });
    const lab = new LabDaemon(options, moto);
    try {
      await lab.serve(options);
    } catch (error) {
      await lab.stop();
      throw error;
    }
    lab.loop.start();
    lab.statusCheckTimer = setInterval(() => {
      lab.publishStatusChecks();
    }, statusCheckIntervalMs).unref();
    return lab;
  }

  get motoPid(): number | undefined {
    return this.moto.pid;
  }

  /** Stops the servers and moto. The machine backend destroys the machines separately. */
  async stop(): Promise<void> {
    clearInterval(this.statusCheckTimer);
    await this.loop.stop();
    for (const server of this.servers) await closeHttpServer(server);
    await this.moto.stop();
  }

  private publishStatusChecks(): void {
    const { world } = this.loop;
    if (world === undefined) return;
    const { getMetricStore, account } = this.assembly;
    const data = buildStatusCheckData(world, new Date());
    getMetricStore(world.region).add(data, account.metricDelaySeconds);
  }

  private imds(): InstanceMetadataService {
    const { clients, credentials, engine } = this.assembly;
    const instances = new ImdsInstanceLookup({
      clients,
      credentials,
      engine,
      snapshot: () => this.loop.snapshot,
      announced: (instanceId) => this.announcements.getNotices(instanceId),
    });
    return new InstanceMetadataService({
      identify: (address, vpcId) => instances.findByAddress(address, vpcId),
      userData: (facts) => instances.userData(facts),
      credentials: (facts, roleName) => instances.credentials(facts, roleName),
    });
  }

  private async serve(options: LabDaemonOptions): Promise<void> {
    const { log, sockets, archive, frontPort } = options;
    const refusals = new S3OutageInjector();
    const uploads = new UploadFaultInjector();
    const handler: HttpRequestHandler = async (request) => {
      const refusal = refusals.tryRefuse(request);
      if (refusal !== undefined) return refusal;
      const response = await handleControlRequest(request, {
        loop: this.loop,
        calls: this.assembly.calls,
        account: this.assembly.account,
        faults: options.faults,
        announcements: this.announcements,
        deregisterImage: async (ImageId) => {
          const ec2 = this.assembly.clients.ec2(options.region);
          await ec2.deregisterImage({ ImageId });
        },
        refusals,
        uploads,
        weather: this.assembly.weather,
        regions: this.assembly.regions,
        shutdown: () => {
          options.onShutdown("shutdownRequest");
        },
      });
      return response ?? this.assembly.front.handle(request);
    };
    this.servers.push(await startHttpServer({ port: frontPort }, handler, log));
    if (sockets !== undefined) {
      const imds = this.imds();
      this.servers.push(
        await startHttpServer({ socket: sockets.front }, handler, log, uploads),
        await startHttpServer({ socket: sockets.imds }, (request) => imds.handle(request), log),
      );
    }
    if (archive !== undefined) {
      const store = new DebianArchiveCache(archive.folder, findDebianUpstream, log);
      const { socket } = archive;
      this.servers.push(
        await startHttpServer({ socket }, (request) => serveDebianArchive(store, request), log),
      );
    }
  }
}
