/**
 * Bun lets only 256 requests of a process run at once, so that many watches would hold up all other calls. It reads
 * that limit when the process starts. The sidecar has limits of its own.
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import { beginAnew } from "../serve/runtime-settings.ts";

const VARIABLE = "BUN_CONFIG_MAX_HTTP_REQUESTS";
/** The most that Bun takes. */
const HIGHEST = "65535";

/** Returns if the limit is lifted; otherwise this process begins anew. Another value is meant for the application. */
export function liftFetchLimit(): void {
  if (process.env[VARIABLE] === HIGHEST) return;
  try {
    beginAnew({ ...process.env, [VARIABLE]: HIGHEST });
  } catch (cause) {
    const detail = `Cannot lift Bun's limit on requests: ${messageOf(cause)}; set ${VARIABLE}=${HIGHEST}`;
    throw new HutchError("bad-config", detail, { cause });
  }
}
