/**
 * Names the events at the nodes of a simulated cluster, so that a fault can strike at the n-th occurrence of one:
 *
 *   log EVENT                     a line of the log
 *   KIND, KIND DETAIL             a message of another node arrives: `read`, `merge handoff`, `repair collect`,
 *                                 `exchange propose`, ...
 *   collect compare, collect drop     and of a collection its phase, too
 *   sent KIND DETAIL              the same, at the node that had sent it
 *   answer KIND                   a reply arrives
 *   disk CALL FILE                the node is about to make this call of its disk: `disk sync log`, `disk rename
 *                                 current.tmp`
 *   job KIND, job KIND ends       a worker begins a job, or has ended it; `job KIND fails`
 *
 * FILE is `log`, `table`, `manifest`, `current`, `identity`, `alive`, `lock`, `directory` or `other`, with `.tmp` while
 * it is being written and `.corrupt` when it is quarantined.
 *
 * A fault that strikes from the listener of a disk call does so before the call has any effect, so a node killed there
 * never makes it. Other events are already in progress, so their faults strike in a separate event right after.
 */
import { COLLECT } from "../cluster/repair/tombstones/collect-messages.ts";
import type { PeerReply, PeerRequest } from "../cluster/peers/peer-messages.ts";
import { type Logger, loggerTo } from "../ports/logger.ts";
import type { DiskCall } from "../simulated-world/disk-faults.ts";
import type { JobStage } from "../simulated-world/workers.ts";
import {
  ALIVE_FILE,
  CURRENT_FILE,
  IDENTITY_FILE,
  LOCK_FILE,
  parseFileName,
  quarantinedName,
  temporaryName,
} from "../storage/file-names.ts";

export interface Happening {
  /** The index of the node. */
  readonly index: number;
  readonly event: string;
  /** A listener that kills the node now does so before the call has its effect. */
  readonly isDiskCall: boolean;
}

/** Wraps `logger` so that `tell` also receives the names of the events. */
export function tellingLogger(logger: Logger, tell: (event: string) => void): Logger {
  return loggerTo((level, event, fields) => {
    logger[level](event, fields);
    tell(`log ${event}`);
  });
}

/** The names of a message that arrives, the general one first. */
export function messageNames(body: PeerRequest | PeerReply, isReply: boolean): readonly string[] {
  if (isReply) return [`answer ${body.kind}`];
  switch (body.kind) {
    case "merge":
      return "purpose" in body ? [`merge ${body.purpose}`] : ["merge"];
    case "repair":
      return "topic" in body ? repairNames(body.topic, body.body) : ["repair"];
    case "exchange":
      return "topic" in body ? [`exchange ${body.topic}`] : ["exchange"];
    default:
      return [body.kind];
  }
}

function repairNames(topic: string, body: Uint8Array): readonly string[] {
  if (topic !== "collect") return [`repair ${topic}`];
  return [`repair ${topic}`, `collect ${COLLECT.decode(body).step}`];
}

export const jobName = (kind: string, stage: JobStage): string =>
  stage === "begins" ? `job ${kind}` : `job ${kind} ${stage}`;

export const diskCallName = ({ kind, path }: DiskCall): string => `disk ${kind} ${fileClass(path)}`;

const NAMED: Readonly<Record<string, string>> = {
  "": "directory",
  [LOCK_FILE]: "lock",
  [IDENTITY_FILE]: "identity",
  [CURRENT_FILE]: "current",
  [ALIVE_FILE]: "alive",
};
const NUMBERED = { wal: "log", table: "table", blob: "blob", manifest: "manifest" } as const;

/** What kind of file of a data directory has that name (`storage/file-names.ts`). */
export function fileClass(path: string): string {
  for (const suffix of [temporaryName(""), quarantinedName("")])
    if (path.endsWith(suffix)) return fileClass(path.slice(0, -suffix.length)) + suffix;
  const numbered = parseFileName(path);
  return numbered === undefined ? (NAMED[path] ?? "other") : NUMBERED[numbered.kind];
}

/** The log events that report corruption on disk. */
const DAMAGES: ReadonlySet<string> = new Set([
  "log table_damaged",
  "log table_quarantined",
  "log table_not_opened",
  "log log_damaged",
]);

export const isDamage = (event: string): boolean => DAMAGES.has(event);
