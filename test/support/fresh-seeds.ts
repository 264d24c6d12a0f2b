/**
 * Seeds that are not tied to a past failure. They are fixed, so that a commit that has passed passes
 * again. The nightly run draws other ones, prints them, and sets them through `HUTCH_SEED_BASE`.
 */
const FIXED = 1000;

export function freshSeeds(count: number): number[] {
  return Array.from({ length: count }, (_, i) => freshSeed() + i);
}

export function freshSeed(): number {
  return Number(process.env["HUTCH_SEED_BASE"] ?? FIXED);
}
