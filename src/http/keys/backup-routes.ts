/**
 * The routes behind `hutch snapshot save` and `restore`.
 *
 * A saved key is a line of an export, followed by the bytes of its large values in the order in which the line names
 * them. A dry run gets the lines alone. The keys of one request are restored concurrently, except those with large
 * values, which stream through the node.
 */
import { z } from "zod";
import { base64url, utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { LineReader } from "../../base/encoding/line-reader.ts";
import type { ExportedKey } from "../../quorum/operation.ts";
import type { RestoreAnswer } from "../../administration/restore-report.ts";
import {
  RESTORE_MODES,
  type RestoreOutcome,
  type RestoreRequest,
  noCounts,
} from "../../administration/restore.ts";
import { type Members, memberSteps } from "../../records/members.ts";
import type { BackupApi } from "../api/backup-api.ts";
import { jsonAnswer, typedHeaders } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { checkBodyType } from "../exchange/json-body.ts";
import { bucketOf, checkKey } from "../exchange/key-path.ts";
import type { Route } from "../exchange/route.ts";
import { NDJSON_TYPE, streamedAnswer } from "../exchange/streams.ts";
import { PATIENCE_SECONDS } from "../request/large-answers.ts";
import { jsonLinePieces } from "../text/json-pieces.ts";
import { parseJsonSteps } from "../text/json-text.ts";
import { keyMember, restCodeOf } from "../text/problem.ts";
import { spelledSwitch, spelledWord } from "../text/spelled.ts";
import { bytesOf } from "./batch-routes.ts";
import { readExportedLine } from "./exported-line.ts";
import { KeyLanes, PAGED_LINE_LENGTH_MAX } from "./key-lanes.ts";
import { RECORD_BOUNDS } from "./transfer-routes.ts";

const BYTES_TYPE = "application/octet-stream";
/** A stored state has at most 32 MiB, and JSON needs up to six bytes for a control character. */
const LINE_BYTES_MAX = 200 * 1024 * 1024;
/** Within a string these quotes would be escaped. */
const LARGE_MARK = '"large":{"size":';
/** Later lines are only counted. */
const OUTCOMES_MAX = 10_000;

export const SAVED_TIME = z.string().regex(/^\d{1,15}$/);

export const backupRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "/v1/backup/{bucket}",
    cost: { kind: "stream" },
    role: "read",
    data: { target: "key", writes: "never" },
    summary: "Get one key as an exported line, followed by its large values",
    parameters: z.object({ key: z.string().describe("the key") }),
    answers: { 200: "the line, then the bytes of each large value that it names" },
    problems: ["bad-bucket", "bad-key", "key-not-found", "unavailable", "overloaded"],
    handle: saveKey,
  },
  {
    method: "POST",
    path: "/v1/restore/{bucket}",
    role: "admin",
    data: { target: "range", writes: "always" },
    summary: "Restore saved keys",
    query: z.object({
      from: SAVED_TIME.describe("the start of the backup, in Unix milliseconds"),
      until: SAVED_TIME.describe("the end of the backup"),
      mode: spelledWord(...RESTORE_MODES)
        .optional()
        .describe(
          "undelete also restores deleted keys, overwrite also replaces live values, exact also deletes",
        ),
      "dry-run": spelledSwitch().optional().describe("count, and write nothing"),
      details: spelledSwitch().optional().describe("adds the outcomes of the first 10,000 lines"),
      last: spelledSwitch().optional().describe("this request completes the bucket"),
    }),
    body: {
      mediaType: BYTES_TYPE,
      description: "lines of an export, each followed by the bytes of its large values",
      isOptional: true,
    },
    answers: { 200: "the number of keys with each outcome, and the lines that failed" },
    problems: [
      "bad-bucket",
      "body-timeout",
      "value-too-large",
      "unsupported-media-type",
      "not-implemented",
    ],
    handle: restoreKeys,
  },
];

async function saveKey(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, "/v1/backup/");
  const key = checkKey(exchange.query.bytes("key", "bad-key") ?? new Uint8Array(0));
  exchange.grant?.requirePrefix(bucket, key);
  const { kv, transfers } = exchange.services;
  const saved = await exchange.services.kv.backups.save(bucket, key);
  if (saved === undefined)
    throw new HutchError("key-not-found", "Cannot save the key: it is absent");
  const headers = typedHeaders(exchange, BYTES_TYPE);
  if (exchange.request.method === "HEAD") return new Response(null, { headers });
  const { record, large } = saved;
  async function* chunks(): AsyncGenerator<Uint8Array, void, undefined> {
    for (const piece of jsonLinePieces({ ...keyMember(key), record })) yield utf8(piece);
    for (const value of large) yield* kv.keys.readLarge(bucket, value, 0, value.sizeBytes);
  }
  return streamedAnswer(exchange, transfers, chunks(), { headers });
}

async function restoreKeys(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, "/v1/restore/");
  checkBodyType(exchange, [BYTES_TYPE, NDJSON_TYPE]);
  const { query, services } = exchange;
  const request: RestoreRequest = {
    fromMs: Number(query.text("from")),
    untilMs: Number(query.text("until")),
    mode: query.word("mode", RESTORE_MODES) ?? "merge",
    isDryRun: query.flag("dry-run"),
  };
  const task = new Restore(exchange, bucket, request);
  exchange.allowSilence(0);
  try {
    await services.room.withinStream(exchange, () => task.run());
    // The last keys of a client that has left were skipped, so its restore is not complete.
    exchange.requireCaller();
    if (query.flag("last") && !request.isDryRun && task.errors.length === 0) {
      exchange.grant?.requirePrefix(bucket, new Uint8Array(0));
      await exchange.services.kv.backups.complete(bucket, request);
    }
  } finally {
    exchange.allowSilence(PATIENCE_SECONDS);
  }
  const errors = task.errors.toSorted((a, b) => a.line - b.line);
  const { deletesKnownFromMs } = exchange.services.kv.backups;
  const details = query.flag("details") && {
    outcomes: task.outcomes,
    deletesKnownFromMs,
    takesProperties: exchange.services.kv.backups.takesProperties(bucket, request.untilMs),
  };
  return jsonAnswer(exchange, { counts: task.counts, errors, ...details } satisfies RestoreAnswer);
}

/** The keys of one request. A key with large values that fails ends the request, since its bytes follow. */
class Restore {
  readonly counts = noCounts();
  readonly outcomes: (RestoreOutcome | null)[] = [];
  readonly errors: RestoreAnswer["errors"][number][] = [];
  readonly #exchange: Exchange;
  readonly #backups: BackupApi;
  readonly #bucket: string;
  readonly #request: RestoreRequest;

  constructor(exchange: Exchange, bucket: string, request: RestoreRequest) {
    this.#exchange = exchange;
    this.#backups = exchange.services.kv.backups;
    this.#bucket = bucket;
    this.#request = request;
  }

  async run(): Promise<void> {
    const exchange = this.#exchange;
    const { bodies, room, limits, turns } = exchange.services;
    await using reader =
      room.recordBytesMax < LINE_BYTES_MAX
        ? new LineReader(bodies.chunks(exchange), room.recordBytesMax, () => room.tooLarge())
        : new LineReader(bodies.chunks(exchange), LINE_BYTES_MAX);
    const lanes = new KeyLanes(limits.concurrentWritesMax, exchange);
    const takesPages = this.#backups.takesPages(this.#bucket);
    const slice = turns.begin();
    try {
      for (let line = 1; ; line++) {
        if (slice.isOver) await slice.next();
        const bytes = await reader.line();
        if (bytes === undefined) return;
        if (line <= OUTCOMES_MAX) this.outcomes.push(null);
        if (this.errors.length >= limits.importErrorsMax) throw this.#tooManyErrors();
        await room.untilThereIs(bytes.length);
        exchange.requireCaller();
        exchange.requireAllowed();
        const text = utf8Text(bytes) ?? "";
        if (text.includes(LARGE_MARK)) {
          await this.#restore(line, await this.#decoded(text), reader);
          continue;
        }
        const saved = await this.#decoded(text).catch((thrown: unknown) =>
          this.#fail(line, thrown),
        );
        if (saved === undefined) continue;
        const takenBytes = room.take(bytes.length);
        const task = async (): Promise<void> => {
          if (!exchange.signal.aborted)
            await this.#restore(line, saved, reader).catch((thrown: unknown) =>
              this.#fail(line, thrown),
            );
          room.release(takenBytes);
        };
        const isPaged = takesPages && bytes.length <= PAGED_LINE_LENGTH_MAX;
        await lanes.add(base64url(saved.key), task, isPaged);
      }
    } finally {
      await lanes.drained();
    }
  }

  async #decoded(text: string): Promise<ExportedKey> {
    const exported = readExportedLine(text);
    if (exported !== undefined)
      return { key: this.#keyOf(exported.members), record: exported.record };
    const { turns } = this.#exchange.services;
    const members = await turns.run(memberSteps(text));
    if (members.record === undefined)
      throw new HutchError("bad-request", 'Cannot restore the line: want an exported "record"');
    const key = this.#keyOf(members);
    // The length of the line bounds the work; a saved set or map must come back whatever its size.
    const bounds = { ...RECORD_BOUNDS, valuesMax: Infinity, restBytesMax: Infinity };
    return { key, record: await turns.run(parseJsonSteps(members.record, bounds)) };
  }

  #keyOf(members: Members): Uint8Array {
    const key = checkKey(bytesOf(members, "key", "bad-key"));
    this.#exchange.grant?.requirePrefix(this.#bucket, key);
    return key;
  }

  async #restore(line: number, saved: ExportedKey, reader: LineReader): Promise<void> {
    const source = (sizeBytes: number): AsyncIterable<Uint8Array> => reader.bytes(sizeBytes);
    const outcome = await this.#backups.restore(this.#bucket, saved, this.#request, source);
    this.counts[outcome]++;
    if (line <= OUTCOMES_MAX) this.outcomes[line - 1] = outcome;
  }

  #fail(line: number, thrown: unknown): undefined {
    const code = restCodeOf(thrown);
    const { id: requestId, services } = this.#exchange;
    if (code === "internal")
      services.logger.error("restore_line_failed", { requestId, line, reason: messageOf(thrown) });
    const detail = code === "internal" ? "The node's log has the cause" : messageOf(thrown);
    this.errors.push({ line, code, detail });
  }

  #tooManyErrors(): HutchError {
    const { line, detail } = this.errors[0]!;
    return new HutchError(
      "bad-request",
      `Cannot go on: ${this.errors.length} lines have failed, among them line ${line}: ${detail}`,
    );
  }
}
