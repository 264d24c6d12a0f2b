/**
 * The handshake by which two nodes prove to each other that they have the cluster's key.
 *
 *   opener    version u8 = 0x81 | key id u32 | Unix ms u64 | nonce 16 | mac 32 | hello
 *   answerer  version u8 = 0x81 | nonce 16 | mac 32 | hello
 *   refusal   mac 32 | reason, as body of the refusal
 *
 *   mac of the opener    HMAC-SHA-256 over "opens"   | cluster name | address of the answerer | key id | Unix ms | ...
 *                                                    nonce | hello
 *   mac of the answerer  HMAC-SHA-256 over "answers" | mac of the opener | nonce | hello
 *   mac of a refusal     HMAC-SHA-256 over "refuses" | mac of the opener | status u16 | reason
 *   session keys         HMAC-SHA-256 over "to answerer" or "to opener", and both macs
 *
 * The hello identifies the sender. The address prevents a replay to another node, the timestamp and nonce prevent a
 * second use, and the first word prevents reflection. The session keys depend on both nonces, so an eavesdropper that
 * replays a greeting cannot send any message on the link.
 */
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { concatBytes, utf8 } from "../../../base/bytes.ts";
import {
  type Message,
  type ValueOf,
  message,
  raw,
  rest,
  struct,
  u32,
  u64,
} from "../../../base/encoding/message-table.ts";
import { type Cipher, MAC_BYTES } from "../../../ports/cipher.ts";
import type { ClusterKey } from "./key-ring.ts";

const VERSION = 0x81;
export const NONCE_BYTES = 16;
/** The number of bytes that the longer of the two greetings adds to a hello. */
export const GREETING_BYTES = 1 + 4 + 8 + NONCE_BYTES + MAC_BYTES;

const OPENING_FIELDS = struct({
  keyId: u32,
  sentMs: u64,
  nonce: raw(NONCE_BYTES),
  mac: raw(MAC_BYTES),
  hello: rest,
});
export type Opening = ValueOf<typeof OPENING_FIELDS>;
export const OPENING: Message<Opening> = message(OPENING_FIELDS, VERSION);

const ANSWERING_FIELDS = struct({ nonce: raw(NONCE_BYTES), mac: raw(MAC_BYTES), hello: rest });
export const ANSWERING: Message<ValueOf<typeof ANSWERING_FIELDS>> = message(
  ANSWERING_FIELDS,
  VERSION,
);

export interface SessionKeys {
  readonly toAnswerer: Uint8Array;
  readonly toOpener: Uint8Array;
}

/** The data that the MAC of an opening covers in addition to its content. */
export interface Meant {
  readonly clusterName: string;
  /** The numeric address of the answerer. */
  readonly address: string;
}

/** Computes the MACs and session keys of links from one cluster key. */
export class LinkGreeter {
  readonly #cipher: Cipher;
  readonly #key: ClusterKey;

  constructor(cipher: Cipher, key: ClusterKey) {
    this.#cipher = cipher;
    this.#key = key;
  }

  macOfOpening({ keyId, sentMs, nonce, hello }: Omit<Opening, "mac">, meant: Meant): Uint8Array {
    const writer = new ByteWriter(256);
    for (const text of ["opens", meant.clusterName, meant.address]) writer.bytes(utf8(text));
    writer.u32(keyId);
    writer.u64(sentMs);
    writer.raw(nonce);
    writer.raw(hello);
    return this.#cipher.mac(this.#key.links, writer.view());
  }

  macOfAnswer(openingMac: Uint8Array, nonce: Uint8Array, hello: Uint8Array): Uint8Array {
    return this.#mac("answers", openingMac, nonce, hello);
  }

  macOfRefusal(openingMac: Uint8Array, status: number, reason: Uint8Array): Uint8Array {
    return this.#mac("refuses", openingMac, Uint8Array.of(status & 0xff, status >> 8), reason);
  }

  sessionKeys(openingMac: Uint8Array, answerMac: Uint8Array): SessionKeys {
    return {
      toAnswerer: this.#mac("to answerer", openingMac, answerMac),
      toOpener: this.#mac("to opener", openingMac, answerMac),
    };
  }

  #mac(word: string, ...parts: readonly Uint8Array[]): Uint8Array {
    const writer = new ByteWriter(256);
    writer.bytes(utf8(word));
    writer.raw(concatBytes(...parts));
    return this.#cipher.mac(this.#key.links, writer.view());
  }
}
