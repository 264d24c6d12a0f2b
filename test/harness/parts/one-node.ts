/** A coordinator over a real store on a simulated disk, with a clock in the test's hand, and short words for what tests do to it. */
import { Prng } from "../../../src/base/prng.ts";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import { HutchError } from "../../../src/base/errors.ts";
import { ClientRequests } from "../../../src/cluster/interface/clients/client-requests.ts";
import { BucketExchange } from "../../../src/cluster/local/node/bucket-exchange.ts";
import type { LocalNode } from "../../../src/cluster/local/node/local-node.ts";
import type { KvApi } from "../../../src/http/api/kv-api.ts";
import { NO_METADATA } from "../../../src/causality/payload.ts";
import type { Consistency } from "../../../src/quorum/consistency.ts";
import type {
  KeyState,
  ListPage,
  ListRequest,
  ReadRequest,
  ReadResult,
  WriteRequest,
  WriteResult,
} from "../../../src/quorum/operation.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { type Retention, keepEverything } from "../../../src/storage/jobs.ts";
import type { Store, StoreOptions } from "../../../src/storage/store.ts";
import { makeLocalNode } from "./local-node.ts";
import { ManualClock } from "../fakes/manual-clock.ts";
import { type OpenStore, SMALL_OPTIONS, openStore } from "./open-store.ts";
import { StillClock } from "../fakes/still-clock.ts";

export const ONE: Consistency = {
  n: 1,
  r: 1,
  w: 1,
  pr: 0,
  pw: 0,
  dw: 0,
  isSloppy: true,
  level: "QUORUM",
};
const NOTHING = new Uint8Array(0);

export const PUT: WriteRequest = {
  kind: "put",
  value: NOTHING,
  contentType: "",
  contentEncoding: "",
  meta: NO_METADATA,
  expiry: { kind: "default" },
  context: "",
  condition: { kind: "none" },
  idempotencyKey: "",
  consistency: ONE,
  timeoutMs: 2000,
  session: "",
};
export const GET: ReadRequest = { consistency: ONE, timeoutMs: 2000, session: "" };
export const LIST: ListRequest = {
  prefix: NOTHING,
  start: NOTHING,
  end: NOTHING,
  limit: 1000,
  cursor: "",
  delimiter: NOTHING,
  isReverse: false,
  withValues: false,
};

export interface NodeOptions {
  readonly disk?: SimDisk;
  readonly clock?: ManualClock;
  readonly incarnation?: number;
  readonly q?: number;
  readonly isDurable?: boolean;
  readonly store?: Partial<StoreOptions>;
  readonly retention?: Retention;
  /** Puts something between replica and store. */
  readonly wrap?: (store: Store) => Store;
}

export class OneNode {
  readonly clock: ManualClock;
  readonly local: LocalNode;
  readonly clients: ClientRequests;
  readonly opened: OpenStore;
  readonly disk: SimDisk;

  private constructor(opened: OpenStore, disk: SimDisk, clock: ManualClock, options: NodeOptions) {
    this.opened = opened;
    this.disk = disk;
    this.clock = clock;
    this.local = makeLocalNode({
      store: options.wrap?.(opened.store) ?? opened.store,
      clock,
      identity: { incarnation: options.incarnation ?? 1, q: options.q ?? 16 },
      config: { isDurable: options.isDurable ?? true },
    });
    this.clients = new ClientRequests(this.local, new BucketExchange(this.local));
    // The REST face takes it as it is.
    const api: KvApi = this.clients;
    void api;
  }

  static async start(options: NodeOptions = {}): Promise<OneNode> {
    const disk = options.disk ?? new SimDisk({ seed: 1 });
    const random = new Prng("node");
    const retention = options.retention ?? keepEverything;
    const world = { disk, clock: new StillClock(), random, retention };
    const opened = await openStore(world, {
      ...SMALL_OPTIONS,
      memtableBytes: 65_536,
      ...options.store,
    });
    return new OneNode(opened, disk, options.clock ?? new ManualClock(), options);
  }

  /** Stops cleanly and starts again on the same disk. */
  async restart(options: NodeOptions = {}): Promise<OneNode> {
    await this.clients.stop();
    await this.opened.close();
    return OneNode.start({ ...options, disk: this.disk, clock: options.clock ?? this.clock });
  }

  async close(): Promise<void> {
    await this.clients.stop();
    await this.opened.close();
  }

  put(
    key: string,
    value: string,
    changes: Partial<WriteRequest> = {},
    bucket = "demo",
  ): Promise<WriteResult> {
    return this.clients.keys.write(bucket, utf8(key), { ...PUT, value: utf8(value), ...changes });
  }

  delete(key: string, changes: Partial<WriteRequest> = {}, bucket = "demo"): Promise<WriteResult> {
    return this.clients.keys.write(bucket, utf8(key), { ...PUT, kind: "delete", ...changes });
  }

  async get(key: string, changes: Partial<ReadRequest> = {}, bucket = "demo"): Promise<ReadResult> {
    return this.clients.keys.read(bucket, utf8(key), { ...GET, ...changes });
  }

  /** The values shown, newest first, "-" for a deleted one. */
  async values(key: string, bucket = "demo"): Promise<string[]> {
    return valuesOf(await this.get(key, {}, bucket));
  }

  list(changes: Partial<ListRequest> = {}, bucket = "demo"): Promise<ListPage> {
    return this.clients.listings.list(bucket, { ...LIST, ...changes });
  }
}

export function valuesOf(state: KeyState): string[] {
  return state.siblings.map((sibling) => (sibling.isDeleted ? "-" : utf8Text(sibling.value)!));
}

/** The code of the error that `work` rejects with, or "accepted". */
export async function codeOf(work: Promise<unknown> | (() => unknown)): Promise<string> {
  return (await errorOf(work))?.code ?? "accepted";
}

export async function errorOf(
  work: Promise<unknown> | (() => unknown),
): Promise<HutchError | undefined> {
  try {
    await (typeof work === "function" ? work() : work);
  } catch (thrown) {
    if (thrown instanceof HutchError) return thrown;
    throw thrown;
  }
  return undefined;
}
