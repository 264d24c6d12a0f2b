/**
 * Transfers a `HutchError` from the node that threw it to the requesting node. Its code, message, retry and data are
 * preserved. Any other error is only logged where it happened.
 */
import { type ByteReader, DecodeError } from "../../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../../base/encoding/byte-writer.ts";
import {
  attempt,
  type ErrorCode,
  HutchError,
  PEER_CODES,
  PROCESS_CODES,
  REST_CODES,
  type Retry,
} from "../../base/errors.ts";
import {
  readChoice,
  readText,
  writeChoice,
  writeText,
} from "../../base/encoding/message-fields.ts";
import type { FailedReply } from "./peer-messages.ts";

/** Longer messages are cut. */
const MESSAGE_LENGTH_MAX = 2048;
/** Error data with longer JSON is dropped. */
const DATA_LENGTH_MAX = 8192;

/** Frozen: indexes are on the wire; append only. */
const RETRIES: readonly Retry[] = ["safe", "safe-with-idempotency-key", "no"];
const CODES = new Set<string>([...REST_CODES, ...PROCESS_CODES, ...PEER_CODES]);

const NO_DATA: Readonly<Record<string, unknown>> = {};

export function failedReply(code: ErrorCode, message: string): FailedReply {
  return failedReplyOf(new HutchError(code, message));
}

/** The reply for anything that a handler threw. */
export function failedReplyOf(thrown: unknown): FailedReply {
  if (!(thrown instanceof HutchError))
    return failedReply("internal", "Cannot respond: the node failed, its log says why");
  const { code, message, retry, data } = thrown;
  return { kind: "failed", code, message, retry, data };
}

/** The error that the other node threw, to be thrown here. */
export function errorOfReply({ code, message, retry, data }: FailedReply): HutchError {
  return new HutchError(code, message, { retry, data });
}

export function encodeFailed(writer: ByteWriter, reply: FailedReply): void {
  writeChoice(writer, RETRIES, reply.retry);
  writeText(writer, reply.code);
  writeText(writer, reply.message.slice(0, MESSAGE_LENGTH_MAX));
  writeText(writer, jsonOf(reply.data));
}

/** Returns "" if the data is empty, too long, or not serializable. */
function jsonOf(data: Readonly<Record<string, unknown>>): string {
  try {
    const text = JSON.stringify(data);
    return text === "{}" || text.length > DATA_LENGTH_MAX ? "" : text;
  } catch {
    return "";
  }
}

export function decodeFailed(reader: ByteReader): FailedReply {
  const retry = readChoice(reader, RETRIES, "retry");
  const code = readText(reader);
  const message = readText(reader);
  const data = parseData(readText(reader));
  return { kind: "failed", code: isErrorCode(code) ? code : "internal", message, retry, data };
}

/** A newer peer may know codes that we do not. */
function isErrorCode(code: string): code is ErrorCode {
  return CODES.has(code);
}

function parseData(text: string): Readonly<Record<string, unknown>> {
  if (text === "") return NO_DATA;
  const data: unknown = attempt(SyntaxError, () => JSON.parse(text));
  if (typeof data !== "object" || data === null || Array.isArray(data))
    throw new DecodeError("Cannot read failure: its data is no JSON object");
  return data as Record<string, unknown>; // just checked
}
