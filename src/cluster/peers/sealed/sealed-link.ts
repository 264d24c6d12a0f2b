/**
 * A link on which each message is encrypted and authenticated with the key of its direction (`link-greeting.ts`).
 *
 *   message     ciphertext | tag 16          nonce: the number of earlier messages in this direction, u64 in 12 bytes
 *
 * Links are ordered and lossless, so the nonce is not sent. A message that was dropped, replayed, reordered or modified
 * fails authentication and ends the link. The link also ends when the cluster key under which it was opened is removed.
 */
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { type Cipher, SEAL_NONCE_BYTES } from "../../../ports/cipher.ts";
import type { Link, LinkEvents } from "../../../ports/transport.ts";
import type { ClusterKey } from "./key-ring.ts";

export interface LinkKeys {
  readonly cipher: Cipher;
  /** The key under which the link was opened. */
  readonly clusterKey: ClusterKey;
  readonly outgoing: Uint8Array;
  readonly incoming: Uint8Array;
}

export class SealedLink implements Link {
  readonly #inner: Link;
  readonly #keys: LinkKeys;
  readonly #outNonce = new NonceCounter();
  readonly #inNonce = new NonceCounter();
  #events: LinkEvents | undefined;

  constructor(inner: Link, keys: LinkKeys) {
    this.#inner = inner;
    this.#keys = keys;
  }

  get bufferedBytes(): number {
    return this.#inner.bufferedBytes;
  }

  get isOpen(): boolean {
    return this.#inner.isOpen;
  }

  get isWorn(): boolean {
    return !this.#keys.clusterKey.isFirst;
  }

  get certified(): readonly string[] | undefined {
    return this.#inner.certified;
  }

  /** @returns the event handlers for the underlying link */
  begin(open: (link: Link) => LinkEvents): LinkEvents {
    this.#events = open(this);
    return {
      message: (bytes) => this.received(bytes),
      ended: (reason) => this.#events?.ended(reason),
    };
  }

  send(message: Uint8Array): void {
    const { cipher, clusterKey, outgoing } = this.#keys;
    if (!this.isOpen) return;
    if (clusterKey.isRemoved) return this.close();
    this.#inner.send(cipher.seal(outgoing, this.#outNonce.next(), EMPTY_BYTES, message));
  }

  received(bytes: Uint8Array): void {
    const { cipher, clusterKey, incoming } = this.#keys;
    if (!this.isOpen) return;
    const message = clusterKey.isRemoved
      ? undefined
      : cipher.open(incoming, this.#inNonce.next(), EMPTY_BYTES, bytes);
    if (message === undefined) this.close();
    else this.#events?.message(message);
  }

  close(): void {
    this.#inner.close();
  }
}

/** 0, 1, 2, ... as nonces. */
class NonceCounter {
  readonly #writer = new ByteWriter(SEAL_NONCE_BYTES);
  #count = 0;

  /** Valid until the next call. */
  next(): Uint8Array {
    const writer = this.#writer;
    writer.reset();
    writer.u32(0);
    writer.u64(this.#count++);
    return writer.view();
  }
}

/**
 * The opener's end of a link, before the other side is authenticated. A message that arrives before that ends the link.
 */
export class UnopenedLink implements LinkEvents {
  readonly #inner: Link;
  #events: LinkEvents | undefined;
  #endReason: string | undefined;

  constructor(inner: Link) {
    this.#inner = inner;
  }

  message(bytes: Uint8Array): void {
    if (this.#events === undefined) this.#inner.close();
    else this.#events.message(bytes);
  }

  ended(reason: string): void {
    this.#endReason = reason;
    this.#events?.ended(reason);
  }

  /** Hands the link to its owner, after the answerer has proved that it has the key. */
  open(keys: LinkKeys, open: (link: Link) => LinkEvents): void {
    this.#events = new SealedLink(this.#inner, keys).begin(open);
    if (this.#endReason !== undefined) this.#events.ended(this.#endReason);
  }

  close(): void {
    this.#inner.close();
  }
}
