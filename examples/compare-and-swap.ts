/**
 * Adds to a number in a strong bucket with plain HTTP, and returns the sum. `url` is that of the key.
 *
 * An absent key has no ETag, so its condition is `If-None-Match: *`. Without `X-TTL: keep`, the write would remove the
 * key's expiry. After HTTP 504 or a lost response the write may have been applied, so do not simply call this again.
 */
export async function add(url: string, amount: number): Promise<number> {
  for (let attempt = 0; attempt < 10; attempt++) {
    const read = await fetch(url);
    if (!read.ok && read.status !== 404) throw new Error(await read.text());
    const sum = (read.ok ? Number(await read.text()) : 0) + amount;
    const etag = read.headers.get("ETag");
    const headers = new Headers({ "X-TTL": "keep" });
    if (etag === null) headers.set("If-None-Match", "*");
    else headers.set("If-Match", etag);
    const write = await fetch(url, { method: "PUT", headers, body: String(sum) });
    if (write.ok) return sum;
    if (write.status !== 412) throw new Error(await write.text());
    await new Promise((resolve) => setTimeout(resolve, Math.random() * 10 * 2 ** attempt));
  }
  throw new Error("Other writers came first ten times");
}
