/**
 * Cache-aside in one call: read the key, and on a miss compute its value and store it.
 *
 * Simultaneous calls of a key share one computation. A call joins the key's round before it reads, so it also shares a
 * computation that ends during its read. A round takes no more calls once its computation has ended, the client has
 * written the key, or it is `ROUND_MS_MAX` old.
 */

import { utf8 } from "../../base/bytes.ts";
import { unlessAborted } from "../platform/platform.ts";
import { messageOf } from "../../base/errors.ts";
import { IS_WORKERD } from "../platform/web-platform.ts";
import { type Codec, encodedBy } from "../values/codecs.ts";
import { RequestError } from "../values/errors.ts";
import type { Entry, GetOrSetOptions, WriteOptions, Written } from "../values/types.ts";
import type { Calls, Round } from "./calls.ts";

/** A computation that hangs holds up only the calls of this time. */
const ROUND_MS_MAX = 10_000;

interface Handle<Value, Input> {
  readonly name: string;
  getEntry(key: string, options: GetOrSetOptions): Promise<Entry<Value>>;
  put(key: string, value: Input, options: WriteOptions): Promise<Written>;
}

/** Each caller decodes a value of its own, so a miss returns the same as a hit would. */
export async function getOrSet<Value, Input>(
  handle: Handle<Value, Input>,
  calls: Calls,
  codec: Codec<Value, Input>,
  key: string,
  compute: () => Input | Promise<Input>,
  options: GetOrSetOptions,
): Promise<Value> {
  const { signal, onError = warn } = options;
  function warn(error: unknown): void {
    const reason = error instanceof RequestError ? error.code : messageOf(error);
    calls.platform.warn?.(
      `getOrSet in bucket "${handle.name}" went on without the store: ${reason}`,
    );
  }
  const [{ rounds, platform }, place] = [calls, `${handle.name}/${key}`];
  const open = rounds.get(place);
  const isOpen = open && !open.isOutdated && platform.nowMs() - open.sinceMs < ROUND_MS_MAX;
  const round: Round = isOpen ? open : { sinceMs: platform.nowMs(), callCount: 0 };
  const close = (): unknown => rounds.get(place) === round && rounds.delete(place);
  // A Worker's request must not wait for another one.
  if (!IS_WORKERD) rounds.set(place, round);
  round.callCount++;
  try {
    let mayStore = true;
    try {
      const entry = await handle.getEntry(key, options);
      if (entry.kind === "value") return entry.value;
    } catch (thrown) {
      signal?.throwIfAborted();
      onError(thrown);
      // A value that cannot be decoded is replaced. A store that has just failed would only delay the caller again.
      mayStore = !(thrown instanceof RequestError);
    }
    const computeAndStore = async (): Promise<Uint8Array | string> => {
      const value = await compute();
      const encoded = await encodedBy(codec, value);
      // Other callers wait for this write, so no signal ends it.
      const write = { ...options, context: "", signal: undefined };
      if (mayStore && !round.isOutdated) await handle.put(key, value, write).catch(onError);
      return encoded;
    };
    round.computed ??= computeAndStore().finally(close);
    const encoded = await unlessAborted(round.computed, signal);
    return codec.decode(typeof encoded === "string" ? utf8(encoded) : encoded.slice());
  } finally {
    if (--round.callCount === 0) close();
  }
}
