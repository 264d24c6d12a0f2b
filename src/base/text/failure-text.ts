/** Failures in words for users. */
import { messageOf } from "../errors.ts";

/** The message of anything that was thrown, also for a connection that broke in the middle of a response. */
export function failureText(thrown: unknown): string {
  const isBroken = thrown instanceof Error && "code" in thrown && thrown.code === "ECONNRESET";
  return isBroken ? "The connection broke before all was there" : messageOf(thrown);
}
