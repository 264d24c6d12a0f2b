/** Cache-aside in one call: read the key, and on a miss compute its value and store it. */

import { utf8 } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import { unlessAborted } from "../platform/platform.ts";
import { type Codec, encodedBy } from "../values/codecs.ts";
import { RequestError } from "../values/errors.ts";
import type { Entry, GetOrSetOptions, WriteOptions, Written } from "../values/types.ts";
import type { Calls } from "./calls.ts";

interface Handle<Value, Input> {
  readonly name: string;
  getEntry(key: string, options: GetOrSetOptions): Promise<Entry<Value>>;
  put(key: string, value: Input, options: WriteOptions): Promise<Written>;
}

/** Each caller decodes a value of its own, so a miss returns the same as a hit would. */
export function getOrSet<Value, Input>(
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
  return calls.computed.join(`${handle.name}/${key}`, async (round) => {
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
    round.computed ??= computeAndStore().finally(round.close);
    const encoded = await unlessAborted(round.computed, signal);
    return codec.decode(typeof encoded === "string" ? utf8(encoded) : encoded.slice());
  });
}
