/**
 * The keys that the nodes of a cluster share. The first key encrypts, and all of them decrypt.
 *
 * A key is rotated in three steps, because the nodes learn of it one after the other. It is *installed* on all nodes
 * (they decrypt with it), then *used* on all (they encrypt with it), and then the old one is *removed* from all. At
 * every moment, each node can thus decrypt the messages of all others (as in memberlist).
 *
 *   file    # comments
 *           base64 of 32 bytes      one key per line, at most 3; the first encrypts
 *
 * A key is identified by its *id*, four bytes of an HMAC made with it, which are sent in the clear and reveal nothing
 * about the key. Separate keys for datagrams and for links are derived from it, so the two uses are independent.
 */
import { hex, utf8 } from "../../../base/bytes.ts";
import { attempt, HutchError } from "../../../base/errors.ts";
import { readU32 } from "../../../base/encoding/byte-reader.ts";
import { type Cipher, SEAL_KEY_BYTES } from "../../../ports/cipher.ts";

export const KEYS_MAX = 3;
const FILE_BYTES_MAX = 4096;

export interface ClusterKey {
  /** As on the wire. */
  readonly id: number;
  /** Eight hexadecimal digits, for display. */
  readonly name: string;
  readonly datagrams: Uint8Array;
  readonly links: Uint8Array;
  /** This key encrypts. Links that were opened under another key are replaced when they are idle. */
  isFirst: boolean;
  /** The key has left the ring, and links that were opened with it end. */
  isRemoved: boolean;
}

export class KeyRing {
  readonly #cipher: Cipher;
  #keys: readonly ClusterKey[] = [];

  /** @param secrets 1 to 3 keys, of which the first encrypts */
  constructor(cipher: Cipher, secrets: readonly Uint8Array[]) {
    this.#cipher = cipher;
    this.set(secrets);
  }

  /** The key that encrypts. */
  get first(): ClusterKey {
    return this.#keys[0]!; // `set` takes no empty list
  }

  get names(): readonly string[] {
    return this.#keys.map(({ name }) => name);
  }

  find(id: number): ClusterKey | undefined {
    return this.#keys.find((key) => key.id === id);
  }

  /** Replaces the keys. A key that stays keeps its state. @throws HutchError `bad-config` */
  set(secrets: readonly Uint8Array[]): void {
    if (secrets.length === 0 || secrets.length > KEYS_MAX)
      throw badKeys(`there are ${secrets.length}; want 1 to ${KEYS_MAX}`);
    const made = secrets.map((secret) => deriveKey(this.#cipher, secret));
    const ids = new Set(made.map(({ id }) => id));
    if (ids.size < made.length) throw badKeys("one of them is there twice");
    const keys = made.map((key) => this.find(key.id) ?? key);
    for (const key of this.#keys) key.isRemoved = !ids.has(key.id);
    for (const key of [...this.#keys, ...keys]) key.isFirst = key === keys[0];
    this.#keys = keys;
  }
}

/** Derives the id of a key, and its subkeys for datagrams and links. */
export function deriveKey(cipher: Cipher, secret: Uint8Array): ClusterKey {
  if (secret.length !== SEAL_KEY_BYTES)
    throw badKeys(`one has ${secret.length} bytes; want ${SEAL_KEY_BYTES}`);
  const derive = (use: string): Uint8Array => cipher.mac(secret, utf8(`hutch ${use}`));
  const idBytes = derive("key id").subarray(0, 4);
  return {
    id: readU32(idBytes, 0),
    name: hex(idBytes),
    datagrams: derive("datagrams 1"),
    links: derive("links 1"),
    isFirst: false,
    isRemoved: false,
  };
}

/** The secrets of a key file, in its order. @throws HutchError `bad-config`; no message holds a byte of a key */
export function parseKeyFile(text: string): Uint8Array[] {
  if (text.length > FILE_BYTES_MAX)
    throw badKeys(`the file is longer than ${FILE_BYTES_MAX} bytes`);
  const lines = text.split("\n").map((line) => line.trim());
  const keyLines = lines.filter((line) => line !== "" && !line.startsWith("#"));
  return keyLines.map((line, index) => {
    const secret = attempt(SyntaxError, () => Uint8Array.fromBase64(line));
    if (secret?.length === SEAL_KEY_BYTES) return secret;
    throw badKeys(`key ${index + 1} is not the base64 of ${SEAL_KEY_BYTES} bytes`);
  });
}

export function formatKeyFile(secrets: readonly Uint8Array[]): string {
  const lines = secrets.map((secret) => `${secret.toBase64()}\n`);
  return `# Cluster keys of hutch: the first seals, all open; at most ${KEYS_MAX}.\n${lines.join("")}`;
}

function badKeys(what: string): HutchError {
  return new HutchError("bad-config", `Cannot use the cluster keys: ${what}`);
}
