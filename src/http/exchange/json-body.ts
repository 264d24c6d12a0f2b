/** The JSON body of a request: its type, its encoding, its size, its text, its shape, in this order. */
import type { z } from "zod";
import { HutchError, type RestCode } from "../../base/errors.ts";
import { mediaTypeOf } from "../text/accept.ts";
import type { Exchange } from "./exchange.ts";
import { CURL_DEFAULT_TYPE } from "../request/header-values.ts";
import { type JsonBounds, parseJsonSteps, textOfJson } from "../text/json-text.ts";
import { schemaError } from "../text/schema-error.ts";

/** More than any of these routes has a use for: a layout has no more nodes, and a change of one no more members. */
export const BODY_BOUNDS: JsonBounds = { listLengthMax: 1024, valuesMax: 16 * 1024 };

/**
 * @param code the error code for a wrong shape; an unknown field is always `unknown-field`
 * @param nothing the text that an empty body stands for
 * @throws HutchError 400, 408, 413, 415
 */
export async function readJson<Schema extends z.ZodType>(
  exchange: Exchange,
  schema: Schema,
  code: RestCode = "bad-request",
  nothing = "",
): Promise<z.output<Schema>> {
  const { limits, turns } = exchange.services;
  const text = (await readJsonText(exchange, limits.jsonBytesMax)) || nothing;
  const result = schema.safeParse(await turns.run(parseJsonSteps(text, BODY_BOUNDS)));
  if (!result.success) throw schemaError("the body", result.error.issues, code);
  return result.data;
}

/** Like `readJson`, but returns the unparsed text. */
export async function readJsonText(exchange: Exchange, bytesMax: number): Promise<string> {
  checkBodyType(exchange, ["application/json"]);
  return textOfJson(await exchange.services.bodies.read(exchange, bytesMax));
}

/** Throws 415 unless the body is of one of `types`, or of none, and not compressed. */
export function checkBodyType(exchange: Exchange, types: readonly string[]): void {
  const given = exchange.header("content-type") ?? "";
  if (given !== "" && given !== CURL_DEFAULT_TYPE && !types.includes(mediaTypeOf(given))) {
    throw new HutchError(
      "unsupported-media-type",
      `Cannot take a body of "${given.slice(0, 64)}": want ${types.join(", ")}`,
    );
  }
  const encoding = exchange.header("content-encoding") ?? "identity";
  if (encoding !== "" && encoding.toLowerCase() !== "identity") {
    throw new HutchError(
      "unsupported-encoding",
      `Cannot take a body encoded as "${encoding.slice(0, 64)}": want identity`,
    );
  }
}
