/**
 * The time of the last good backup of each kind, as the backup commands report it to this node.
 *
 * Nodes do not exchange these times. A command reports to several nodes, and the alert rules take the maximum over all
 * of them. Each time is one entry of the node's own store, which versions without this table never read:
 *
 *   backup/KIND   u8 1 | Unix ms, u64
 */
import { utf8Text } from "../../../base/bytes.ts";
import { type Message, message, u64 } from "../../../base/encoding/message-table.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { SelfFacts } from "../../../administration/findings.ts";
import { BACKUP_KINDS, type BackupKind } from "../../../administration/reports.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"store" | "nowMs">;

const BACKUPS = new OwnTable("backup/", { afterDamage: "kept", afterRestore: "kept" });
const FORMAT: Message<number> = message(u64, 1);

export class BackupTimes {
  readonly #node: NodeParts;
  /** Unix ms by kind. Kinds that a later version has stored are read but not shown. */
  readonly #lastSuccessMs = new Map<string, number>();

  constructor(node: NodeParts) {
    this.#node = node;
    // An entry that disk damage has destroyed counts as no backup until the next report.
    BACKUPS.read(node.store, (kind, value) => {
      this.#lastSuccessMs.set(utf8Text(kind) ?? "", FORMAT.decode(value.slice()));
    });
  }

  /**
   * Records that a backup has just succeeded, and resolves when that is durable. The time replaces the stored one even
   * if it is earlier, so that the next report corrects a time from a wrong clock. Rejects with `disk-full`.
   */
  async recordSuccess(kind: BackupKind): Promise<void> {
    const nowMs = this.#node.nowMs();
    const batch = new WriteBatch();
    batch.put(BACKUPS.key(kind), FORMAT.encode(nowMs));
    await this.#node.store.apply(batch);
    this.#lastSuccessMs.set(kind, nowMs);
  }

  /** Unix ms of the last good backup of any kind, or 0. */
  get latestMs(): number {
    return Math.max(0, ...this.#lastSuccessMs.values());
  }

  facts(): Pick<SelfFacts, "lastPointMs"> {
    const lastPointMs = this.#lastSuccessMs.get("point");
    return lastPointMs === undefined ? {} : { lastPointMs };
  }

  defineMetrics(metrics: Metrics): void {
    metrics.gauges(
      "hutch_backup_last_success_timestamp_seconds",
      "Unix time of the last good backup that was reported to this node, or 0; take the maximum over all nodes",
      ["kind"],
      () => BACKUP_KINDS.map((kind) => [[kind], (this.#lastSuccessMs.get(kind) ?? 0) / 1000]),
    );
  }
}
