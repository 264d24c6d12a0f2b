/**
 * Recognises the raster images that the dashboard shows. Only the signature in the bytes decides,
 * never the stored content type, so HTML and SVG stay text whatever type they claim.
 */

const SIGNATURES = [
  ["image/png", /^\x89PNG\r\n\x1a\n/],
  ["image/jpeg", /^\xff\xd8\xff/],
  ["image/webp", /^RIFF.{4}WEBPVP8/s],
] as const;
const SIGNATURE_BYTES_MAX = 16;

export function imageTypeOf(bytes: Uint8Array): string | undefined {
  const start = String.fromCharCode(...bytes.subarray(0, SIGNATURE_BYTES_MAX));
  return SIGNATURES.find(([, signature]) => signature.test(start))?.[0];
}
