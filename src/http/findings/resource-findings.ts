/** The findings about the memory, the file descriptors and the disk of a node. */
import type { Finding } from "../../administration/findings.ts";
import { formatBytes, formatSpanMs } from "../../base/text/rounded.ts";
import { type CheckedNode, about, listed, namesOf } from "./rule-parts.ts";

/** Each connection, SSTable and blob takes a file descriptor. */
const OPEN_FILES_LIMIT_MIN = 16_384;
const OPEN_FILES_EXHAUSTED_SHARE = 0.8;

/** Sentences on the changes of the layout that would help these full nodes. */
export type SpaceAdvice = (full: readonly string[]) => string;

export function memoryFindings(nodes: readonly CheckedNode[]): Finding[] {
  const caches = listed(nodes.flatMap(({ fullCaches = [] }) => fullCaches));
  return [
    ...about(
      nodes.flatMap(({ name, memoryShortage }) =>
        memoryShortage ? [{ name, ...memoryShortage }] : [],
      ),
      {
        code: "memory-exhausted",
        severity: "problem",
        remedy: "Give the node more memory and raise `memory-limit`, or make its caches smaller.",
      },
      (names, { name, heldBytes, limitBytes }) =>
        `Writes are refused for lack of memory on ${names} ` +
        `(${name} holds ${formatBytes(heldBytes)}, and may fill 80 % of ${formatBytes(limitBytes)}).`,
    ),
    ...about(
      nodes.flatMap(({ name, memoryRise }) => (memoryRise ? [{ name, ...memoryRise }] : [])),
      {
        code: "memory-rising",
        severity: "warning",
        remedy:
          "Check whether the load or the number of connections has risen too. Otherwise save " +
          "`/metrics` for a bug report, and restart the node before it reaches `memory-limit`.",
      },
      (names, { name, bytes, spanMs }) =>
        `The memory keeps rising on ${names} (${name} has gained ${formatBytes(bytes)} in the last ` +
        `${formatSpanMs(spanMs)}, besides caches and Bloom filters).`,
    ),
    ...about(
      nodes.filter(({ fullCaches = [] }) => fullCaches.length > 0),
      {
        code: "cache-full",
        severity: "problem",
        remedy:
          "Delete keys, choose a policy that evicts, or raise the cache's size and `memory-limit`.",
      },
      (names) => `A full cache that may not evict refuses writes on ${names} (${caches}).`,
    ),
  ];
}

export function openFileFindings(nodes: readonly CheckedNode[]): Finding[] {
  const all = nodes.flatMap(({ name, openFiles }) => (openFiles ? [{ name, ...openFiles }] : []));
  const isExhausted = ({ count, limit }: (typeof all)[number]): boolean =>
    count >= limit * OPEN_FILES_EXHAUSTED_SHARE;
  const remedy =
    "Raise the limit and restart the node: `LimitNOFILE=524288` under systemd, " +
    "`--ulimit nofile=524288` under Docker, or `ulimit -n 524288` in a shell.";
  return [
    ...about(
      all.filter(isExhausted),
      { code: "open-files-exhausted", severity: "problem", remedy },
      (names, { name, count, limit }) =>
        `File descriptors are running out on ${names} (${name} uses ${count} of ${limit}).`,
    ),
    ...about(
      all.filter((node) => !isExhausted(node) && node.limit < OPEN_FILES_LIMIT_MIN),
      { code: "open-files-limit-low", severity: "warning", remedy },
      (names, { name, limit }) =>
        `The limit of file descriptors is below ${OPEN_FILES_LIMIT_MIN} on ${names} ` +
        `(${name} has ${limit}).`,
    ),
  ];
}

export function refusalFindings(
  nodes: readonly CheckedNode[],
  spaceAdvice: SpaceAdvice,
): Finding[] {
  const refusing = nodes.filter(({ writeRefusal }) => writeRefusal !== "");
  if (refusing.length === 0) return [];
  const mayDelete = !refusing.some(({ writeRefusal }) =>
    writeRefusal.includes("deletes are refused"),
  );
  const remedies = [
    "Enlarge the disk, or remove old snapshots or other files from it.",
    mayDelete ? "Or delete keys, and run `hutch maintain compact`." : "",
    spaceAdvice(namesOf(refusing)),
    "If the disk has room, the log says what fails.",
  ];
  return about(
    refusing,
    { code: "writes-refused", severity: "problem", remedy: remedies.filter(Boolean).join(" ") },
    (names, { name, writeRefusal }) => `Writes are refused on ${names} (${name}: ${writeRefusal}).`,
  );
}

export function snapshotFindings(nodes: readonly CheckedNode[]): Finding[] {
  return about(
    nodes.filter(({ snapshotBytes = 0 }) => snapshotBytes > 0),
    {
      code: "snapshots-keep-space",
      severity: "warning",
      remedy: "Remove the node snapshots that you no longer need, with `hutch snapshot rm`.",
    },
    (names, { name, snapshotBytes = 0 }) =>
      `Snapshots keep more disk space than the data on ${names} ` +
      `(on ${name}: ${formatBytes(snapshotBytes)}).`,
  );
}

export function pauseFindings(nodes: readonly CheckedNode[]): Finding[] {
  return about(
    nodes.filter(({ pausedDeadBytes = 0 }) => pausedDeadBytes > 0),
    {
      code: "reclaiming-paused",
      severity: "warning",
      remedy: "Remove node snapshots with `hutch snapshot rm`, or enlarge the disk.",
    },
    (names, { name, pausedDeadBytes = 0 }) =>
      `Dead bytes stay on ${names}, because the disk has too little room beside the node snapshots ` +
      `(on ${name}: ${formatBytes(pausedDeadBytes)}).`,
  );
}

export function jobFindings(nodes: readonly CheckedNode[]): Finding[] {
  const jobs = listed(nodes.flatMap(({ failedJobs = [] }) => failedJobs));
  return about(
    nodes.filter(({ failedJobs = [] }) => failedJobs.length > 0),
    {
      code: "background-job-failed",
      severity: "warning",
      remedy:
        "Read the log event `background_job_failed`, and report a bug unless it names a fault of the disk. " +
        "The node keeps serving, and retries the job.",
    },
    (names) => `A background job has failed in the last hour on ${names} (${jobs}).`,
  );
}
