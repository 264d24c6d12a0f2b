import { HutchError } from "../../../src/base/errors.ts";
import { PagedDeletes } from "../../../src/cluster/whole-buckets/deletion/paged-deletes.ts";

/** Deletions by prefix keep retrying while their bucket is in `buckets`, on all nodes and across restarts. */
export function stallDeletions(buckets: ReadonlySet<string>): Disposable {
  const { read } = PagedDeletes.prototype;
  PagedDeletes.prototype.read = function (bucket, key) {
    if (!buckets.has(bucket)) return read.call(this, bucket, key);
    return Promise.reject(new HutchError("unavailable", "The deletion is stalled"));
  };
  return { [Symbol.dispose]: () => void (PagedDeletes.prototype.read = read) };
}
