/** Some HTTP clients take `orders:` in the relative URL `orders:grouped/a` for a scheme, and drop it. */
import { GROUPED_SUFFIX } from "../../../base/bucket-name.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { Buckets } from "../buckets/bucket-properties.ts";
import type { NodeEvents } from "./node-events.ts";

const MANGLED_NAME = GROUPED_SUFFIX.slice(1);

/** The name is valid, so the node only warns, when such a bucket appears. */
export function warnOfMangledName(buckets: Buckets, events: NodeEvents, logger: Logger): void {
  const exists = (): boolean => buckets.entryOf(MANGLED_NAME)?.isDeleted === false;
  let existed = exists();
  events.bucketsChanged.on(() => {
    if (exists() && !existed)
      logger.warn("bucket_named_grouped", {
        reason: 'a client may have taken "NAME:" in "NAME:grouped" for the scheme of a URL',
        remedy: 'write the colon as "%3A"',
      });
    existed = exists();
  });
}
