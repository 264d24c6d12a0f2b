/** 0.13.0 pads a message to a member whose version it does not know yet. */
import { expect, test } from "bun:test";
import { BUCKET_NEWS } from "../../../src/cluster/local/buckets/table-messages.ts";
import { decodeLease } from "../../../src/cluster/membership/aside-messages.ts";
import { SIZES_QUESTION } from "../../../src/cluster/whole-buckets/sizes/size-messages.ts";

test.each(["01050100000700", "0205000700"])("the lease %s is read", (bytes) => {
  const lease = { leaseMs: 5, cause: "slow", delayMs: 7, losesPackets: false };
  expect(decodeLease(Uint8Array.fromHex(bytes))).toMatchObject(lease);
});

test.each(["010464656d6f01", "010464656d6f"])("the question for sizes %s is read", (bytes) => {
  expect(SIZES_QUESTION.decode(Uint8Array.fromHex(bytes)).names).toEqual(["demo"]);
});

test("the news of buckets begins with the byte that 0.13.0 expects", () => {
  expect(BUCKET_NEWS.encode([]).toHex()).toBe("0000");
});
