/** `/v1/admin/backups/{kind}`. */
import { expect, test } from "bun:test";
import { fixture, problemOf } from "./fixture.ts";

test("a backup of a known kind is recorded, and any other kind is refused", async () => {
  const { send, admin } = await fixture();
  expect((await send("POST /v1/admin/backups/export")).status).toBe(204);
  expect((await send("POST /v1/admin/backups/snapshot")).status).toBe(204);
  await problemOf(await send("POST /v1/admin/backups/point?everyMs=soon"), 400, "bad-request");
  await problemOf(await send("POST /v1/admin/backups/tape"), 400, "bad-request");
  await problemOf(await send("GET /v1/admin/backups/export"), 405, "method-not-allowed");
  expect(admin.recordedBackups).toEqual(["export", "snapshot"]);
});
