/** The `AdminApi` of a cluster that is as a test says, for the routes and commands that show it. */
import type { MetricsForm } from "../../../src/base/telemetry/exposition.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { HutchError } from "../../../src/base/errors.ts";
import type { AdminApi, ReportApi, SnapshotApi } from "../../../src/http/api/admin-api.ts";
import type { HeldForNode, Job, SnapshotSummary } from "../../../src/administration/reports.ts";
import type { ScaleQuestion, ScaleSummary } from "../../../src/administration/scaling.ts";
import { FakeLayout } from "./fake-layout.ts";

export class FakeAdmin implements AdminApi {
  isEnding = false;
  isReady = true;
  held: readonly HeldForNode[] = [];
  suspected: readonly { readonly id: string }[] = [];
  /** What becomes of every job that is looked at. */
  outcome: Partial<Job> = {};
  readonly #jobs: Job[] = [];
  readonly report = this;
  readonly scale = {
    summary: async ({ min }: ScaleQuestion): Promise<ScaleSummary> => {
      const advice = { nodes: 1, wanted: min, load: 1.3, because: "busy" as const, hold: "" };
      const of = [{ node: "n1", load: 1.3, weight: 1 }];
      return { ...advice, moves: { bytes: 10, seconds: 1 }, of };
    },
  };
  readonly jobs = {
    list: (): readonly Job[] => this.#jobs,
    get: (id: string): Job | undefined => {
      const job = this.#jobs.find((each) => each.id === id);
      return job && { ...job, ...this.outcome };
    },
  };
  readonly layout = new FakeLayout((kind) => this.#startJob(kind));
  readonly snapshots = new FakeSnapshots((kind) => this.#startJob(kind));
  readonly transfers: AdminApi["transfers"] = {
    isLayoutChanging: false,
    own: () => ({ serves: true, votes: true, limitBytesPerSecond: 0 }),
    limit: () => {},
    recovering: () => [],
    lossAdvice: () => undefined,
    members: () => [],
    namesakes: () => [],
    stagedJoins: () => [],
    partitionsShortOfVotes: () => 0,
    stopCheck: (nodes) => ({
      neighbours: () => new Set(),
      unreached: async () => [],
      verdict: () => ({
        nodes,
        canStop: true,
        partitions: 0,
        waitingFor: [],
        bucketsWithoutSpare: [],
      }),
    }),
  };
  readonly recordedBackups: string[] = [];
  readonly backups = {
    recordSuccess: async (kind: string): Promise<void> => void this.recordedBackups.push(kind),
  };

  readiness(): ReturnType<AdminApi["readiness"]> {
    return {
      isReady: this.isReady,
      checks: { storage: "ok", cluster: this.isReady ? "ok" : "syncing" },
    };
  }

  cluster(): ReturnType<ReportApi["cluster"]> {
    return {
      name: "test",
      id: "c1",
      layoutVersion: 1,
      q: 4,
      n: 3,
      nodes: { up: 1, suspect: 0, down: 0 },
      partitions: { serving: 4, syncing: 0 },
    };
  }

  async nodes(): ReturnType<ReportApi["nodes"]> {
    return [
      {
        id: "n1",
        address: "127.0.0.1:7001",
        peerAddress: "127.0.0.1:7101",
        zone: { dc: "dc1", rack: "r1", host: "h1" },
        weight: 1,
        state: "up",
        phi: 0,
        incarnation: 1,
        partitions: 4,
        keys: 0,
        bytes: 0,
        hintsFor: 0,
      },
    ];
  }

  ring(): ReturnType<ReportApi["ring"]> {
    const partitions = [0, 1, 2, 3].map((partition) => ({
      partition,
      owners: ["n1"],
      state: "serving",
    }));
    return { layoutVersion: 1, q: 4, partitions };
  }

  version(): ReturnType<ReportApi["version"]> {
    return { current: "0.14.0", target: "0.14.0", heldBackBy: [] };
  }

  compactRing(): ReturnType<ReportApi["compactRing"]> {
    const nodes = [{ id: "n1", address: "127.0.0.1:7001", state: "up", partitions: 4 }] as const;
    return { layoutVersion: 1, q: 4, n: 1, nodes, replicas: [0, 0, 0, 0] };
  }

  route(): ReturnType<ReportApi["route"]> {
    return { partition: 2, owners: ["n1"], fallbacks: [] };
  }

  async hints(): ReturnType<ReportApi["hints"]> {
    return this.held;
  }

  async uncounted(): ReturnType<ReportApi["uncounted"]> {
    return [];
  }

  storage(): ReturnType<AdminApi["storage"]> {
    return { tableBytes: 2, walBytes: 1, usedBytes: 3, freeBytes: 5 };
  }

  repair(): Readonly<Record<string, unknown>> {
    return { lastRoundMs: 5 };
  }

  scrub(): Readonly<Record<string, unknown>> {
    return { quarantinedTables: 0 };
  }

  suspects(): readonly { readonly key: Uint8Array }[] {
    return this.suspected.map((suspect) => ({ ...suspect, key: utf8(suspect.id) }));
  }

  async acceptSuspect(id: string): Promise<void> {
    if (!this.suspected.some((suspect) => suspect.id === id))
      throw new HutchError("key-not-found", `Cannot accept suspect "${id}"`);
    this.suspected = this.suspected.filter((suspect) => suspect.id !== id);
  }

  start(kind: Parameters<AdminApi["start"]>[0]): Job {
    return this.#startJob(kind);
  }

  #startJob(kind: Job["kind"]): Job {
    const id = `j${this.#jobs.length + 1}`;
    const job: Job = { id, kind, state: "running", progress: 0, detail: "" };
    this.#jobs.push(job);
    return job;
  }

  metrics(form: MetricsForm): string {
    return `# TYPE hutch_up gauge\nhutch_up 1\n${form === "openmetrics" ? "# EOF\n" : ""}`;
  }
}

/** Takes them at once. */
class FakeSnapshots implements SnapshotApi {
  readonly source: SnapshotApi["source"] = {
    files: () => [{ name: "CURRENT", bytes: 3 }],
    digest: async () => "0".repeat(32),
    read: async (_snapshot, _name, offset) => Uint8Array.of(1, 2, 3).subarray(offset),
  };
  readonly taken: SnapshotSummary[] = [];
  readonly #startJob: (kind: Job["kind"]) => Job;

  constructor(startJob: (kind: Job["kind"]) => Job) {
    this.#startJob = startJob;
  }

  list(): readonly SnapshotSummary[] {
    return this.taken;
  }

  take(name: string): Job {
    if (this.taken.some((one) => one.name === name))
      throw new HutchError("snapshot-conflict", `Cannot take snapshot "${name}": there is one`);
    this.taken.push({ name, createdMs: 1_767_225_600_000, tables: 2, bytes: 300 });
    return this.#startJob("snapshot");
  }

  async remove(name: string): Promise<void> {
    const at = this.taken.findIndex((one) => one.name === name);
    if (at < 0)
      throw new HutchError("no-such-snapshot", `Cannot find snapshot "${name}": there is none`);
    this.taken.splice(at, 1);
  }
}
