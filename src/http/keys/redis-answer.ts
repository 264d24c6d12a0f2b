/** Replies as the clients of Upstash read them. A long response is built in slices, and reserves memory. */
import { joinBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { bytesOfText } from "../../redis/byte-text.ts";
import { isReading } from "../../redis/commands/command-table.ts";
import { operationOf } from "../../redis/connection/client-gate.ts";
import { redisCodeOf } from "../../redis/connection/node-failure.ts";
import { mayWriteMany } from "../../redis/many-keys.ts";
import {
  CommandError,
  Failure,
  Pairs,
  type Reply,
  Rows,
  Score,
  Status,
  flatItems,
  scoreText,
  textBytesOf,
} from "../../redis/reply.ts";
import { bytesAnswer, typedHeaders } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { problemDocument } from "../text/problem.ts";

/** The outcome of one command. */
export type Settled = { readonly status: number; readonly mayHaveWritten?: boolean } & (
  { readonly reply: Reply } | { readonly error: string }
);

const PIECE_CHARACTERS = 64 * 1024;
/** In pieces, as a whole, and in the response. */
const ANSWER_COPIES = 3;

/** Runs one command, and counts it as the port does. */
export async function settled(
  exchange: Exchange,
  words: readonly string[],
  run: () => Promise<Reply>,
): Promise<Settled> {
  const name = words[0]!.toUpperCase();
  const observed = exchange.services.commands.begin(exchange, name, operationOf(name));
  const mayHaveWritten = mayWrite(name);
  try {
    return { status: 200, mayHaveWritten, reply: await run() };
  } catch (thrown) {
    observed.fail(thrown);
    if (thrown instanceof CommandError)
      return { status: 400, mayHaveWritten, error: thrown.message };
    const { status, code, detail } = problemDocument(thrown, exchange);
    exchange.problem = code;
    return { status, mayHaveWritten, error: `${redisCodeOf(thrown)} ${detail}` };
  } finally {
    observed.end();
  }
}

/** @param name in capitals */
export function mayWrite(name: string): boolean {
  return !isReading(name) && mayWriteMany(name);
}

/** A failure after a write must not pass for a refusal, which the client would repeat. */
export function replyLost(cause: Error): HutchError {
  return new HutchError(
    "write-indeterminate",
    `Cannot send the reply of a write that has run, so read its key before you repeat it (${cause.message})`,
    { cause },
  );
}

/**
 * @param settled a list for a pipeline or a transaction
 * @throws HutchError `overloaded`, or `write-indeterminate` if a command may have written
 */
export async function answerOf(
  exchange: Exchange,
  settled: Settled | readonly Settled[],
): Promise<Response> {
  const { room, turns } = exchange.services;
  const isBase64 = exchange.header("upstash-encoding")?.toLowerCase() === "base64";
  const pieces: Uint8Array[] = [];
  const slice = turns.begin();
  let [text, takenBytes] = ["", 0];
  try {
    for (const part of answerTexts(settled, isBase64)) {
      text += part;
      if (text.length <= PIECE_CHARACTERS) continue;
      // Escapes make a string up to six times as long, so memory is reserved by its escaped length.
      takenBytes += room.takeBytes(
        text.length,
        "the response to commands that have run",
        ANSWER_COPIES,
      );
      pieces.push(utf8(text));
      text = "";
      if (slice.isOver) await slice.next();
    }
    const body = pieces.length === 0 ? `${text}\n` : joinBytes([...pieces, utf8(`${text}\n`)]);
    // Clients send the token back to read what they wrote. A quorum always shows that, so any new
    // string will do.
    const headers = {
      ...typedHeaders(exchange, "application/json"),
      "Upstash-Sync-Token": exchange.id,
    };
    return bytesAnswer(exchange, "status" in settled ? settled.status : 200, body, headers);
  } catch (thrown) {
    const hasWrite = [settled].flat().some(({ mayHaveWritten }) => mayHaveWritten === true);
    throw hasWrite && thrown instanceof HutchError ? replyLost(thrown) : thrown;
  } finally {
    room.release(takenBytes);
  }
}

function* answerTexts(
  settled: Settled | readonly Settled[],
  isBase64: boolean,
): Generator<string, void> {
  if (!("status" in settled)) yield* listTexts(settled, (one) => answerTexts(one, isBase64));
  else if ("error" in settled) yield JSON.stringify({ error: settled.error });
  else {
    yield '{"result":';
    yield* replyTexts(settled.reply, isBase64);
    yield "}";
  }
}

function* replyTexts(reply: Reply, isBase64: boolean): Generator<string, void> {
  const isList = reply instanceof Pairs || reply instanceof Rows || Array.isArray(reply);
  if (isList && textBytesOf(reply) > PIECE_CHARACTERS)
    yield* listTexts(flatItems(reply), (item) => replyTexts(item, isBase64));
  else yield JSON.stringify(shown(reply, isBase64));
}

function* listTexts<Item>(
  items: readonly Item[],
  textsOf: (item: Item) => Iterable<string>,
): Generator<string, void> {
  yield "[";
  for (const [at, item] of items.entries()) {
    if (at > 0) yield ",";
    yield* textsOf(item);
  }
  yield "]";
}

function shown(reply: Reply, isBase64: boolean): unknown {
  if (reply === null || typeof reply === "number") return reply;
  if (typeof reply === "string" || typeof reply === "bigint")
    return textShown(String(reply), isBase64);
  if (reply instanceof Score) return textShown(scoreText(reply.value), isBase64);
  if (reply instanceof Status) return reply.text === "OK" ? "OK" : textShown(reply.text, isBase64);
  if (reply instanceof Failure) return textShown(reply.text, isBase64);
  return flatItems(reply).map((item) => shown(item, isBase64));
}

function textShown(text: string, isBase64: boolean): string {
  const bytes = bytesOfText(text);
  return isBase64 ? bytes.toBase64() : (utf8Text(bytes) ?? text);
}
