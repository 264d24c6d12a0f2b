/**
 * Encrypted and authenticated datagrams, which only nodes with the cluster's key can read or create.
 *
 *   version u8 = 0x81 | key id u32 | boot u32 | counter u64 | ciphertext | tag 16
 *                                    `------ nonce ------'
 *   sealed      seconds u32 (Unix time) | datagram of `gossip/message.ts`
 *   associated  version u8 | key id u32 | cluster name
 *
 * Fixed widths are little-endian. The envelope adds 33 bytes to the sealed content.
 *
 * `boot` is drawn at the start of the process. The counter starts at the wall clock in units of 1/1024 ms, and grows by
 * one for each datagram. Two starts that draw the same `boot` (one pair in four billion) began at different times, so
 * their counters differ. No nonce is thus used twice with a key, which is all that GCM requires.
 *
 * An incoming datagram is checked in this order: length and version, key, tag, time (30 s either way), replay window. A
 * datagram that fails is counted under its reason and dropped. It leaves only the name of an unknown key, for
 * advice, and causes no response that could be reflected at a third party. The cheap checks come first, so an
 * attacker's datagram costs at most one decryption, 2 us.
 *
 * Purely random nonces would be safe for only 2^32 messages, and a counter from 0 would repeat when two starts draw the
 * same number.
 */
import { assert } from "../../../base/assert.ts";
import { readU32 } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { concatBytes, hex, utf8 } from "../../../base/bytes.ts";
import { Counter, type Metrics } from "../../../base/telemetry/metrics.ts";
import { type Cipher, SEAL_NONCE_BYTES, SEAL_TAG_BYTES } from "../../../ports/cipher.ts";
import type { Clock } from "../../../ports/clock.ts";
import {
  type DatagramCounters,
  DATAGRAM_BYTES_MAX,
  type Datagrams,
  type PeerAddress,
} from "../../../ports/transport.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Random } from "../../../ports/random.ts";
import type { ClusterKey, KeyRing } from "./key-ring.ts";
import { ReplayWindow } from "./replay-window.ts";

const VERSION = 0x81;
const NONCE_OFFSET = 1 + 4;
const SEALED_OFFSET = NONCE_OFFSET + SEAL_NONCE_BYTES;
const TIME_BYTES = 4;
/** The number of bytes that sealing adds to a datagram. */
export const ENVELOPE_BYTES = SEALED_OFFSET + TIME_BYTES + SEAL_TAG_BYTES;
/**
 * The largest message is about 1,320 bytes (`gossip/message.ts`: 71 + 1,001 + 1 + 12 x 19, less where varints are
 * short).
 */
export const PLAIN_BYTES_MAX = DATAGRAM_BYTES_MAX - ENVELOPE_BYTES;
export const SECONDS_APART_MAX = 30;
/**
 * The time until a sender's newest datagram has expired: its clock may be 30 s ahead, and a datagram is valid for 30 s.
 */
const SILENT_MS = (2 * SECONDS_APART_MAX + 1) * 1000;
/** An unknown key is reported for this long after its last datagram. */
const UNKNOWN_KEY_MS = 60_000;
const COUNTS_PER_MS = 1024;
/**
 * The conventional limit for the datagrams that all nodes together encrypt with one key. A node counts those that it
 * sends and receives.
 */
const KEY_USES_MAX = 2 ** 32;
const WARN_AT_USES = KEY_USES_MAX / 2;

/** Why a datagram was dropped. */
export const REASONS = [
  "plain",
  "malformed",
  "unknown-key",
  "forged",
  "expired",
  "replayed",
  "too-many-senders",
] as const;
export type RefusalReason = (typeof REASONS)[number];

export interface SealParts {
  readonly cipher: Cipher;
  readonly ring: KeyRing;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly clusterName: string;
}

export class SealedDatagrams implements Datagrams {
  readonly #inner: Datagrams;
  readonly #parts: SealParts;
  readonly #name: Uint8Array;
  readonly #boot: number;
  readonly #window = new ReplayWindow(SILENT_MS);
  readonly refused: ReadonlyMap<RefusalReason, Counter> = new Map(
    REASONS.map((reason) => [reason, new Counter()]),
  );
  #counter: number;
  /** The uses of the current encryption key, since this node began to use it. */
  #uses = 0;
  #usedKey: ClusterKey | undefined;
  #unknownKey = { name: "", untilMs: -Infinity };

  constructor(inner: Datagrams, parts: SealParts) {
    this.#inner = inner;
    this.#parts = parts;
    this.#name = utf8(parts.clusterName);
    this.#boot = parts.random.u32();
    this.#counter = Math.floor(parts.clock.wallMs()) * COUNTS_PER_MS;
  }

  get counters(): Readonly<DatagramCounters> {
    return this.#inner.counters;
  }

  /** The name of a key that a recent datagram has named, and that this node still lacks. */
  get unknownKeyName(): string | undefined {
    const { ring, clock } = this.#parts;
    const { name, untilMs } = this.#unknownKey;
    return clock.monoMs() < untilMs && !ring.names.includes(name) ? name : undefined;
  }

  send(to: PeerAddress, bytes: Uint8Array): void {
    assert(bytes.length <= PLAIN_BYTES_MAX, "a datagram has room for its seal");
    this.#inner.send(to, this.#seal(bytes));
  }

  onReceive(receive: (bytes: Uint8Array, from: PeerAddress) => void): void {
    this.#inner.onReceive((sealed, from) => {
      const opened = this.#open(sealed);
      if (typeof opened === "string") this.refused.get(opened)!.add();
      else receive(opened, from);
    });
  }

  close(): void {
    this.#inner.close();
  }

  defineMetrics(metrics: Metrics): void {
    const help =
      "Datagrams that were dropped, by reason: unknown senders, corruption, wrong keys, wrong clocks";
    const family = metrics.counter("hutch_gossip_datagrams_refused", help, "reason");
    for (const [reason, counter] of this.refused) family.adopt(counter, reason);
  }

  #seal(bytes: Uint8Array): Uint8Array {
    const { cipher, ring, clock } = this.#parts;
    const key = ring.first;
    this.#countUse(key);
    const head = new ByteWriter(SEALED_OFFSET);
    head.u8(VERSION);
    head.u32(key.id);
    head.u32(this.#boot);
    head.u64(++this.#counter);
    const plain = new ByteWriter(TIME_BYTES + bytes.length);
    plain.u32(Math.floor(clock.wallMs() / 1000) >>> 0);
    plain.raw(bytes);
    const envelope = head.view();
    const nonce = envelope.subarray(NONCE_OFFSET);
    const sealed = cipher.seal(key.datagrams, nonce, this.#associated(envelope), plain.view());
    return concatBytes(envelope, sealed);
  }

  #open(bytes: Uint8Array): Uint8Array | RefusalReason {
    if (bytes[0] !== VERSION) return "plain";
    if (bytes.length < ENVELOPE_BYTES || bytes.length > DATAGRAM_BYTES_MAX) return "malformed";
    const key = this.#parts.ring.find(readU32(bytes, 1));
    if (key === undefined) {
      const untilMs = this.#parts.clock.monoMs() + UNKNOWN_KEY_MS;
      this.#unknownKey = { name: hex(bytes.subarray(1, NONCE_OFFSET)), untilMs };
      return "unknown-key";
    }
    const nonce = bytes.subarray(NONCE_OFFSET, SEALED_OFFSET);
    const sealed = bytes.subarray(SEALED_OFFSET);
    const { cipher, clock } = this.#parts;
    const plain = cipher.open(key.datagrams, nonce, this.#associated(bytes), sealed);
    if (plain === undefined) return "forged";
    const apart = readU32(plain, 0) - Math.floor(clock.wallMs() / 1000);
    if (Math.abs(apart) > SECONDS_APART_MAX) return "expired";
    return this.#note(nonce) ?? this.#opened(key, plain);
  }

  /** Only an authenticated datagram moves a window. */
  #note(nonce: Uint8Array): RefusalReason | undefined {
    const boot = readU32(nonce, 0);
    const counter = readU32(nonce, 4) + readU32(nonce, 8) * 2 ** 32;
    if (!Number.isSafeInteger(counter)) return "malformed";
    // This is one of this node's own datagrams, reflected.
    if (boot === this.#boot) return "replayed";
    const seen = this.#window.note(boot, counter, this.#parts.clock.monoMs());
    return seen === "new" ? undefined : seen;
  }

  #opened(key: ClusterKey, plain: Uint8Array): Uint8Array {
    this.#countUse(key);
    return plain.subarray(TIME_BYTES);
  }

  /** Version and key as they are in the envelope, and the cluster that both sides have to mean. */
  #associated(envelope: Uint8Array): Uint8Array {
    return concatBytes(envelope.subarray(0, NONCE_OFFSET), this.#name);
  }

  #countUse(key: ClusterKey): void {
    if (key !== this.#parts.ring.first) return;
    if (key !== this.#usedKey) {
      this.#usedKey = key;
      this.#uses = 0;
    }
    if (++this.#uses !== WARN_AT_USES) return;
    this.#parts.logger.warn("cluster_key_worn", { key: key.name, datagrams: this.#uses });
  }
}
