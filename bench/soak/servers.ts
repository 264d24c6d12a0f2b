/** What a run needs from a contestant, whether it is a version of hutch or a peer. */
import type { Tally } from "../../src/load/tally.ts";
import type { Processes } from "../support/clusters.ts";
import type { Rate } from "./plan.ts";
import type { ReadBack, Role } from "./results.ts";

export interface Contestant {
  readonly name: string;
  readonly role: Role;
  /** Starts servers on a fresh copy of the data, and settles when they are ready. */
  start(): Promise<Servers>;
}

export interface Servers extends AsyncDisposable {
  readonly processes: Processes;
  /** The data directory of each process. */
  readonly directories: readonly string[];
  load(rate: Rate): SoakLoad;
  /** The most tables that a node has in level 0. A store without levels lacks this method. */
  backlog?(): Promise<number>;
}

export interface SoakLoad {
  /** The run replaces it for each row. */
  tally: Tally;
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Called after `stop`, on a load that keeps a ledger of its writes. */
  readBack?(): Promise<ReadBack>;
}
