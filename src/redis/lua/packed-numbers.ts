/** Numbers as bytes, for `cmsgpack` and `struct`. The most significant byte comes first. */

const scratch = new DataView(new ArrayBuffer(8));

/** Units of work (`meter.ts`) for one of them. */
export const PACKING_WORK = 16;

function scratchText(start: number, end: number): string {
  let text = "";
  for (let at = start; at < end; at++) text += String.fromCharCode(scratch.getUint8(at));
  return text;
}

function fillScratch(start: number, bytes: string): void {
  for (let at = 0; at < bytes.length; at++) scratch.setUint8(start + at, bytes.charCodeAt(at));
}

/** The lowest `size` bytes of its two's complement; beyond eight they are zeros. */
export function packInteger(value: number, size: number): string {
  const whole = Math.trunc(value);
  scratch.setUint32(0, Math.floor(whole / 2 ** 32));
  scratch.setUint32(4, whole);
  return scratchText(Math.max(0, 8 - size), 8).padStart(size, "\0");
}

export function unpackInteger(bytes: string, isSigned: boolean): number {
  const low = bytes.slice(-8);
  fillScratch(0, low.padStart(8, isSigned && low >= "\x80" ? "\xff" : "\0"));
  return (isSigned ? scratch.getInt32(0) : scratch.getUint32(0)) * 2 ** 32 + scratch.getUint32(4);
}

/** @param size 4 or 8 */
export function packFloat(value: number, size: number): string {
  if (size === 4) scratch.setFloat32(0, value);
  else scratch.setFloat64(0, value);
  return scratchText(0, size);
}

export function unpackFloat(bytes: string): number {
  fillScratch(0, bytes);
  return bytes.length === 4 ? scratch.getFloat32(0) : scratch.getFloat64(0);
}
