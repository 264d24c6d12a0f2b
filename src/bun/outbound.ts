/**
 * Requests to linked clusters, each with the token that its host is to see and no other one. Connections are kept by
 * the runtime; certificates are checked against its built-in authorities and `NODE_EXTRA_CA_CERTS`. The system's
 * authorities count only with `NODE_USE_SYSTEM_CA=1`.
 */
import { messageOf } from "../base/errors.ts";
import type { Outbound, OutboundAnswer } from "../ports/outbound.ts";

/** One record, which is at most as long as a block of storage, plus its envelope. */
const ANSWER_BYTES_MAX = 65 * 1024 * 1024;

/** By host, with its port where it has one. */
export type HostTokens = ReadonlyMap<string, string>;

export class BunOutbound implements Outbound {
  /** May be replaced at any time. */
  tokens: HostTokens;

  constructor(tokens: HostTokens = new Map()) {
    this.tokens = tokens;
  }

  async post(
    origin: string,
    path: string,
    body: Uint8Array,
    timeoutMs: number,
  ): Promise<OutboundAnswer> {
    const token = this.tokens.get(new URL(origin).host);
    const response = await fetched(origin + path, {
      method: "POST",
      headers: {
        "Content-Type": "application/vnd.hutch.link",
        ...(token !== undefined && { Authorization: `Bearer ${token}` }),
      },
      body: body as Uint8Array<ArrayBuffer>,
      redirect: "manual",
      signal: AbortSignal.timeout(Math.max(1, Math.ceil(timeoutMs))),
    });
    return { status: response.status, body: await bytesOf(response) };
  }
}

async function fetched(url: string, init: BunFetchRequestInit): Promise<Response> {
  try {
    return await fetch(url, init);
  } catch (cause) {
    // The runtime appends advice for programmers.
    const [reason] = messageOf(cause).split(/(?<=\.) /);
    throw new Error(reason, { cause });
  }
}

/** Throws if the response exceeds the size limit. */
async function bytesOf(response: Response): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of response.body ?? []) {
    length += chunk.length;
    if (length > ANSWER_BYTES_MAX) throw new Error("the response is too long");
    chunks.push(chunk);
  }
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
}
