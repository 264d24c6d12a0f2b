/**
 * The time at which a file was created.
 *
 * Where the kernel or the file system has no birth time, a runtime reports 0, or the time of the last change in its
 * place. So a birth time counts only if it differs from both times of change. In a new file all three are equal, and a
 * touch tells the cases apart: a real birth time stays behind.
 */
import * as fs from "node:fs";
import { attempt } from "../../base/errors.ts";

/** The times of files advance with the kernel's tick, which takes at most 10 ms. */
const TICK_MS = 12;

/** In Unix milliseconds; `undefined` unless it is known to be the birth time. */
export function birthMsOf(path: string): number | undefined {
  const stats = fs.statSync(path);
  if (!(stats.birthtimeMs >= 1)) return undefined;
  return distinctBirthMs(stats) ?? distinctBirthMs(touched(path));
}

function distinctBirthMs({ birthtimeMs, ctimeMs, mtimeMs }: fs.Stats): number | undefined {
  const birthMs = Math.floor(birthtimeMs);
  return birthMs === Math.floor(ctimeMs) || birthMs === Math.floor(mtimeMs) ? undefined : birthMs;
}

function touched(path: string): fs.Stats {
  Bun.sleepSync(TICK_MS);
  // Only the file's owner may do this. For another user the times stay equal, and the birth time unknown.
  attempt(Error, () => fs.utimesSync(path, new Date(), new Date()));
  return fs.statSync(path);
}
