/**
 * `hutch/client` on Node and Bun: the same client, with its own connections for small requests. It is a separate entry
 * point so that bundles for browsers and Workers do not contain them.
 */

import type { Calls } from "../calls.ts";
import { type HutchClientOptions, HutchClient as PortableClient } from "../index.ts";
import { runtimeOf } from "../runtime.ts";
import { smallSend } from "./connections.ts";

export * from "../index.ts";

export class HutchClient extends PortableClient {
  constructor(options: HutchClientOptions, calls?: Calls) {
    const runtime = runtimeOf();
    // JavaScript callers may pass anything, which the other constructor refuses.
    const isDirect = runtime !== undefined && !options?.fetch && !options?.platform?.send;
    const platform = isDirect && { sendSmall: smallSend(runtime), ...options?.platform };
    super(platform ? { ...options, platform } : options, calls);
  }

  override withSession(token?: string): HutchClient {
    return Object.setPrototypeOf(super.withSession(token), HutchClient.prototype);
  }
}
