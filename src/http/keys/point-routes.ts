/** The routes behind `hutch snapshot save --incremental`. A marker grows with the cluster, so it is sent as a body. */
import { z } from "zod";
import type { ChangedPage } from "../../administration/recovery-points.ts";
import { EMPTY_BYTES, fromBase64url, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { jsonAnswer, typedHeaders } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { readJson } from "../exchange/json-body.ts";
import { bucketOf } from "../exchange/key-path.ts";
import type { Route } from "../exchange/route.ts";
import { streamedAnswer } from "../exchange/streams.ts";
import { jsonLinePieces, shortJsonLine } from "../text/json-pieces.ts";
import { keyMember } from "../text/problem.ts";

const CHUNK_CHARACTERS = 64 * 1024;
/** A request has up to three rounds among the nodes, each of which may wait for a slow one. */
const SILENCE_SECONDS = 60;

const BEGIN = z.strictObject({
  previous: z.string().optional().describe("the last marker of the previous point"),
});
const PAGE = z.strictObject({
  marker: z.string().describe("the latest marker of this point"),
  after: z.string().max(2048).optional().describe("`next` of the previous page"),
});

export const pointRoutes: readonly Route[] = [
  {
    method: "POST",
    path: "/v1/backup",
    cost: { kind: "stream" },
    role: "admin",
    data: { target: "range", writes: "never" },
    summary: "Begin a recovery point",
    body: { mediaType: "application/json", description: "the previous point", schema: BEGIN },
    answers: { 200: "the marker and its lifetime" },
    problems: ["too-old", "unavailable", "not-implemented"],
    handle: beginPoint,
  },
  {
    method: "POST",
    path: "/v1/backup/{bucket}",
    cost: { kind: "stream" },
    role: "admin",
    data: { target: "range", writes: "never" },
    summary: "Get a page of the keys that have changed since the previous recovery point",
    body: { mediaType: "application/json", description: "the position", schema: PAGE },
    answers: { 200: "a line with `marker`, `next` and counts, then lines of an export" },
    problems: ["bad-bucket", "too-old", "unavailable", "overloaded", "not-implemented"],
    handle: changedPage,
  },
];

async function beginPoint(exchange: Exchange): Promise<Response> {
  const { previous = "" } = await readJson(exchange, BEGIN);
  exchange.allowSilence(SILENCE_SECONDS);
  return jsonAnswer(exchange, await exchange.services.kv.points.begin(previous));
}

async function changedPage(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, "/v1/backup/");
  exchange.grant?.requirePrefix(bucket, EMPTY_BYTES);
  const { marker, after = "" } = await readJson(exchange, PAGE);
  const key = fromBase64url(after);
  if (key === undefined) throw new HutchError("bad-request", 'Cannot use "after": want base64url');
  exchange.allowSilence(SILENCE_SECONDS);
  const chunks = chunksOf(exchange, () => exchange.services.kv.points.page(bucket, marker, key));
  const headers = typedHeaders(exchange, "application/octet-stream");
  return streamedAnswer(exchange, exchange.services.streams, chunks, { headers });
}

/** The page is read only when the response has its slot, which bounds the memory of all pages. */
async function* chunksOf(
  exchange: Exchange,
  read: () => Promise<ChangedPage>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { head, keys } = await read();
  const slice = exchange.services.turns.begin();
  let chunk = `${JSON.stringify(head)}\n`;
  for (const { key, record } of keys) {
    const line = { ...keyMember(key), record };
    const short = shortJsonLine(line);
    for (const piece of short === undefined ? jsonLinePieces(line) : [short]) {
      chunk += piece;
      if (chunk.length < CHUNK_CHARACTERS) continue;
      yield utf8(chunk);
      chunk = "";
      if (slice.isOver) await slice.next();
      exchange.requireAllowed();
    }
  }
  if (chunk !== "") yield utf8(chunk);
}
