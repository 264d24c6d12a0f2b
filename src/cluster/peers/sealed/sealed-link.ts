/**
 * A link on which each message is encrypted and authenticated with the key of its direction (`link-greeting.ts`).
 *
 *   message     ciphertext | tag 16          nonce: the number of earlier messages in this direction, u64 in 12 bytes
 *
 * Links are ordered and lossless, so the nonce is not sent. A message that was dropped, replayed, reordered or modified
 * fails authentication and ends the link. The link also ends when the cluster key under which it was opened is removed.
 *
 * Inside TLS, the seal is left out once the cluster key has vouched for that very connection (channel binding, RFC
 * 9266). That takes two *control messages* each way, which are sealed with `CONTROL` as their associated data:
 *
 *   opener                  answerer
 *   exporter 32  ------->
 *                <-------   exporter 32
 *                <-------   marker (empty)       only if the two values are equal;
 *   marker       ------->                        the later messages of its direction are not sealed
 *
 * Other messages do not wait for the exchange. An end without an exporter sends no control message. Invariant: an end
 * neither sends nor accepts an unsealed message before it has compared the two values itself.
 *
 * A rotation of the key renews a link, sealed or not. The handshake only announces the capability. It is built before
 * TLS exists, and a new format would need a fallback that a forged rejection could trigger.
 */
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { EMPTY_BYTES, utf8 } from "../../../base/bytes.ts";
import { type Cipher, SEAL_NONCE_BYTES } from "../../../ports/cipher.ts";
import { EXPORTER_BYTES, type Link, type LinkEvents } from "../../../ports/transport.ts";
import type { ClusterKey } from "./key-ring.ts";

const CONTROL: Uint8Array = utf8("control");
const MARKER: Uint8Array = EMPTY_BYTES;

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
  #hasSentExporter: boolean = false;
  #hasReceivedExporter: boolean = false;
  #sendsSealed: boolean = true;
  #receivesSealed: boolean = true;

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

  /** Sends it at most once. The other side must know control messages, or it ends the link. */
  sendExporter(): void {
    const { exporter } = this.#inner;
    if (this.#hasSentExporter || exporter?.length !== EXPORTER_BYTES) return;
    this.#hasSentExporter = true;
    this.#send(exporter, CONTROL);
  }

  send(message: Uint8Array): void {
    this.#send(message, EMPTY_BYTES);
  }

  received(bytes: Uint8Array): void {
    const { cipher, clusterKey, incoming } = this.#keys;
    if (!this.isOpen) return;
    if (clusterKey.isRemoved) return this.close();
    if (!this.#receivesSealed) return this.#events?.message(bytes);
    const nonce = this.#inNonce.next();
    const message = cipher.open(incoming, nonce, EMPTY_BYTES, bytes);
    if (message !== undefined) return this.#events?.message(message);
    const control = cipher.open(incoming, nonce, CONTROL, bytes);
    if (control?.length === EXPORTER_BYTES && !this.#hasReceivedExporter) this.#compare(control);
    else if (control?.length === MARKER.length && !this.#sendsSealed) this.#receivesSealed = false;
    else this.close();
  }

  close(): void {
    this.#inner.close();
  }

  #send(message: Uint8Array, associated: Uint8Array): void {
    const { cipher, clusterKey, outgoing } = this.#keys;
    if (!this.isOpen) return;
    if (clusterKey.isRemoved) return this.close();
    if (!this.#sendsSealed) return this.#inner.send(message);
    this.#inner.send(cipher.seal(outgoing, this.#outNonce.next(), associated, message));
  }

  #compare(remote: Uint8Array): void {
    this.#hasReceivedExporter = true;
    this.sendExporter();
    if (!this.#keys.cipher.areEqual(remote, this.#inner.exporter ?? EMPTY_BYTES)) return;
    this.#send(MARKER, CONTROL);
    this.#sendsSealed = false;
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
    const link = new SealedLink(this.#inner, keys);
    link.sendExporter();
    this.#events = link.begin(open);
    if (this.#endReason !== undefined) this.#events.ended(this.#endReason);
  }

  close(): void {
    this.#inner.close();
  }
}
