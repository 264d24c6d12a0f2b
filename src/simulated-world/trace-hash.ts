/**
 * The fingerprint of a run: FNV-1a in two 32-bit lanes over everything that happened, in order. Two runs of one seed
 * must agree on it.
 */

const PRIME = 0x01000193;
/** No character has this code. */
const END_OF_EVENT = 0x1ffff;

export class TraceHash {
  eventCount = 0;
  private low = 0x811c9dc5 | 0;
  private high = 0x9e3779b9 | 0;

  /** Adds one event. */
  add(text: string): void {
    let { low, high } = this;
    for (let i = 0; i <= text.length; i++) {
      const word = i < text.length ? text.charCodeAt(i) : END_OF_EVENT;
      low = Math.imul(low ^ word, PRIME);
      // Rotated as well, so that the lanes do not collide together.
      high = Math.imul(((high << 13) | (high >>> 19)) ^ word, PRIME);
    }
    this.low = low;
    this.high = high;
    this.eventCount++;
  }

  /** 16 hexadecimal digits. */
  digest(): string {
    const hex = (lane: number): string => (lane >>> 0).toString(16).padStart(8, "0");
    return hex(this.high) + hex(this.low);
  }
}
