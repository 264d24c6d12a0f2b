/**
 * The time of the last good backup of each kind, as the backup commands report it to this node.
 *
 * Nodes do not exchange these times. A command reports to several nodes, and the alert rules take the maximum over all
 * of them. Each time is one entry of the node's own store, which versions without this table never read:
 *
 *   backup/KIND   u8 1 | Unix ms, u64
 *
 * The last report of the service for points is three more entries of that form: `service-time`, `service-period` and
 * `service-failing`.
 */
import { utf8Text } from "../../../base/bytes.ts";
import { type Message, message, u64 } from "../../../base/encoding/message-table.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { PointService, SelfFacts } from "../../../administration/findings.ts";
import { BACKUP_KINDS, type BackupKind } from "../../../administration/backup-kinds.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"store" | "nowMs">;

const BACKUPS = new OwnTable("backup/", { afterDamage: "kept", afterRestore: "kept" });
const FORMAT: Message<number> = message(u64, 1);

export class BackupTimes {
  readonly #node: NodeParts;
  /** The entries by name. Those that a later version has stored are read but not shown. */
  readonly #entries = new Map<string, number>();

  constructor(node: NodeParts) {
    this.#node = node;
    // An entry that disk damage has destroyed counts as no backup until the next report.
    BACKUPS.read(node.store, (kind, value) => {
      this.#entries.set(utf8Text(kind) ?? "", FORMAT.decode(value.slice()));
    });
  }

  /**
   * Records that a backup has just succeeded, and resolves when that is durable. The time replaces the stored one even
   * if it is earlier, so that the next report corrects a time from a wrong clock. Rejects with `disk-full`.
   */
  async recordSuccess(kind: BackupKind, service?: PointService): Promise<void> {
    const nowMs = this.#node.nowMs();
    const entries = Object.entries({
      ...(service?.everyMs !== 0 && { [kind]: nowMs }),
      ...(service && {
        "service-time": nowMs,
        "service-period": service.everyMs,
        "service-failing": Number(service.isFullFailing),
      }),
    });
    const batch = new WriteBatch();
    for (const [name, value] of entries) batch.put(BACKUPS.key(name), FORMAT.encode(value));
    await this.#node.store.apply(batch);
    for (const [name, value] of entries) this.#entries.set(name, value);
  }

  /** Unix ms of the last good backup of any kind, or 0. */
  get latestMs(): number {
    return Math.max(...BACKUP_KINDS.map((kind) => this.#entries.get(kind) ?? 0));
  }

  get #service(): NonNullable<SelfFacts["pointService"]> {
    return {
      reportedMs: this.#entries.get("service-time") ?? 0,
      everyMs: this.#entries.get("service-period") ?? 0,
      isFullFailing: this.#entries.get("service-failing") === 1,
    };
  }

  facts(): Pick<SelfFacts, "lastPointMs" | "pointService"> {
    const lastPointMs = this.#entries.get("point");
    const pointService = this.#service;
    return {
      ...(lastPointMs !== undefined && { lastPointMs }),
      ...(pointService.reportedMs > 0 && { pointService }),
    };
  }

  defineMetrics(metrics: Metrics): void {
    metrics.gauges(
      "hutch_backup_last_success_timestamp_seconds",
      "Unix time of the last good backup that was reported to this node, or 0; take the maximum over all nodes",
      ["kind"],
      () => BACKUP_KINDS.map((kind) => [[kind], (this.#entries.get(kind) ?? 0) / 1000]),
    );
    metrics.gauge(
      "hutch_backup_service_report_timestamp_seconds",
      "Unix time of the last report of the service for recovery points, or 0; the node with the latest counts",
      () => this.#service.reportedMs / 1000,
    );
    metrics.gauge(
      "hutch_backup_service_missed_points",
      "Periods of the service for recovery points since its last report to this node",
      () => {
        const { everyMs, reportedMs } = this.#service;
        return everyMs && Math.max(0, Math.floor((this.#node.nowMs() - reportedMs) / everyMs));
      },
    );
    metrics.gauge(
      "hutch_backup_service_full_failing",
      "1 if the service for recovery points has reported a failed or late full backup",
      () => Number(this.#service.isFullFailing),
    );
  }
}
