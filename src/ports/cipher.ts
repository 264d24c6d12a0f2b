/**
 * The cryptographic primitives for peer traffic: AES-256-GCM and HMAC-SHA-256. They are synchronous pure functions, and
 * the same in the real and the simulated world.
 */

export const SEAL_KEY_BYTES = 32;
export const SEAL_NONCE_BYTES = 12;
/** The number of bytes that `seal` adds to a message. */
export const SEAL_TAG_BYTES = 16;
export const MAC_BYTES = 32;

export interface Cipher {
  /**
   * Returns the encrypted message, followed by its tag. A nonce must be used only once per key, because a reuse reveals
   * both messages.
   *
   * @param associated authenticated data that is not part of the result; `open` fails if it differs
   */
  seal(key: Uint8Array, nonce: Uint8Array, associated: Uint8Array, message: Uint8Array): Uint8Array;
  /** Returns the decrypted message, or `undefined` if authentication fails. */
  open(
    key: Uint8Array,
    nonce: Uint8Array,
    associated: Uint8Array,
    sealed: Uint8Array,
  ): Uint8Array | undefined;
  /** HMAC-SHA-256. */
  mac(key: Uint8Array, message: Uint8Array): Uint8Array;
  /** Compares in constant time. */
  areEqual(a: Uint8Array, b: Uint8Array): boolean;
}
