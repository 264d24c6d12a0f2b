/**
 * Snapshots of one node for its administration: taken as jobs, listed, removed (`storage/disk-snapshots.ts`).
 *
 * Nodes take theirs without each other. What makes the snapshots of all nodes one of the cluster is that a write is on
 * W of them when it is acknowledged: each acknowledged before the first one began is on W of the snapshots.
 */
import { HutchError } from "../../base/errors.ts";
import type { Job, SnapshotFiles, SnapshotSummary } from "../../quorum/administration.ts";
import type { LocalNode } from "../node/local-node.ts";
import type { AdminJobs } from "./admin-jobs.ts";

export class NodeSnapshots {
  readonly #node: LocalNode;
  readonly #jobs: AdminJobs;
  /** The last one that was begun. */
  #last: { readonly name: string; readonly job: Job } | undefined;

  constructor(node: LocalNode, jobs: AdminJobs) {
    this.#node = node;
    this.#jobs = jobs;
  }

  get source(): SnapshotFiles {
    return this.#node.store.diskSnapshots.source;
  }

  list(): readonly SnapshotSummary[] {
    return this.#node.store.diskSnapshots.list();
  }

  /**
   * The job that takes it; the running one where it is asked for again. Throws `bad-request`, `snapshot-conflict`,
   * `disk-full`.
   */
  take(name: string): Job {
    const { directory, store } = this.#node;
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
      // It tells later whose snapshot it is.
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
