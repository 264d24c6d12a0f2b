/**
 * The administration of node snapshots: they are taken as jobs, listed and removed (`storage/disk-snapshots.ts`).
 *
 * Nodes take their snapshots independently. Together these form a snapshot of the cluster, because an acknowledged
 * write is on W nodes: each write acknowledged before the first snapshot began is in W of them.
 */
import { HutchError } from "../../../base/errors.ts";
import type { Job, SnapshotFiles, SnapshotSummary } from "../../../administration/reports.ts";
import type { SelfFacts } from "../../../administration/findings.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { AdminJobs } from "./admin-jobs.ts";

type NodeParts = NodeWith<"store" | "ports">;

/** Less is not worth a finding. */
const REPORTED_BYTES_MIN = 16 * 1024 * 1024;
/** Dead bytes that wait for a snapshot are reported from this part of the store on. */
const PAUSED_SHARE_MIN = 0.1;

export class NodeSnapshots {
  readonly #node: NodeParts;
  readonly #jobs: AdminJobs;
  /** The most recently started snapshot. */
  #last: { readonly name: string; readonly job: Job } | undefined;

  constructor(node: NodeParts, jobs: AdminJobs) {
    this.#node = node;
    this.#jobs = jobs;
  }

  get source(): SnapshotFiles {
    return this.#node.store.diskSnapshots.source;
  }

  facts(): Pick<SelfFacts, "snapshotBytes" | "pausedDeadBytes"> {
    const { store } = this.#node;
    const snapshotBytes = store.diskSnapshots.keptBytes;
    const { tableBytes, deadBytes } = store.stats();
    const isMuchKept = snapshotBytes >= REPORTED_BYTES_MIN && snapshotBytes > tableBytes;
    const isMuchDead = deadBytes >= Math.max(REPORTED_BYTES_MIN, tableBytes * PAUSED_SHARE_MIN);
    return {
      ...(isMuchKept && { snapshotBytes }),
      ...(isMuchDead && store.diskSnapshots.isPausing && { pausedDeadBytes: deadBytes }),
    };
  }

  list(): readonly SnapshotSummary[] {
    return this.#node.store.diskSnapshots.list();
  }

  /**
   * Returns the job that takes the snapshot, or the running one on a retry. Throws `bad-request`, `snapshot-conflict`,
   * `disk-full`.
   */
  take(name: string): Job {
    const { store } = this.#node;
    const { directory } = this.#node.ports;
    const { diskSnapshots } = store;
    const running = this.#last?.job.state === "running" ? this.#last : undefined;
    if (running?.name === name) return running.job;
    diskSnapshots.refuseUnfit(name);
    if (running !== undefined)
      throw new HutchError(
        "snapshot-conflict",
        `Cannot take snapshot "${name}": "${running.name}" is being taken`,
        { retry: "safe" },
      );
    const job = this.#jobs.begin("snapshot", async () => {
      // The identity records which node the snapshot belongs to.
      const identity = directory.identityOfSnapshot();
      const { tables, bytes } = await diskSnapshots.take(name, identity);
      return `"${name}" has ${tables} tables (${bytes} bytes)`;
    });
    this.#last = { name, job };
    return job;
  }

  /** Rejects with `no-such-snapshot`. */
  remove(name: string): Promise<void> {
    return this.#node.store.diskSnapshots.remove(name);
  }
}
