/** Reads the XML in the responses of S3 and STS. */
import { utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors.ts";
import type { S3Refusal } from "./s3-failures.ts";

const SAID_CHARACTERS_MAX = 300;

export interface S3Response {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Uint8Array;
}

/** `undefined` for a body that is no XML, such as the page of a proxy. */
export function documentIn(bytes: Uint8Array): Readonly<Record<string, unknown>> | undefined {
  return attempt(SyntaxError, () => Object(Bun.XML.parse(utf8Text(bytes) ?? "")));
}

export function refusalIn({ status, headers, bytes }: S3Response): S3Refusal {
  const document = Object(documentIn(bytes));
  const error = Object(document.Error ?? document.ErrorResponse?.Error);
  const cut = (text: unknown): string =>
    typeof text === "string" ? text.slice(0, SAID_CHARACTERS_MAX) : "";
  return { status, headers, name: cut(error.Code), message: cut(error.Message) };
}
