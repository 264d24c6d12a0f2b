/** A node that cannot serve a bucket, such as a new one that is still fetching it, refuses its commands and goes on. */
import { expect, test } from "bun:test";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";
import { CONNECTION_FORMS, KEY_FORMS, formsIn } from "./argument-forms.ts";

function unfetched() {
  const cluster = new SimCluster("unserved bucket", { nodes: 1 }).form();
  const other = new SimRedis(cluster, 0);
  expect(other.ask("SET n 1")).toEqual(["OK"]);
  const { buckets } = cluster.clusterOf(0).local;
  buckets.isUnfetched = true;
  const expectUnchanged = () => {
    buckets.isUnfetched = false;
    expect(other.ask("KEYS *", "INCR n")).toEqual([["n"], 2]);
  };
  return { cluster, expectUnchanged };
}

test("on the port, each command has a reply, also in a transaction", () => {
  const { cluster, expectUnchanged } = unfetched();
  for (const form of formsIn(`${KEY_FORMS}|${CONNECTION_FORMS.trim()}`)) {
    if (/SUBSCRIBE/.test(form[0])) continue;
    expect(new SimRedis(cluster, 0).ask(form, "PING")).toHaveLength(2);
    expect(new SimRedis(cluster, 0).ask("MULTI", form, "INCR n", "EXEC")).toHaveLength(4);
  }
  for (const reply of new SimRedis(cluster, 0).ask("INCR n", "SET n 5", "DEL n", "GET n"))
    expect(reply.message).toStartWith('UNAVAILABLE Cannot use bucket "app" yet');
  expectUnchanged();
});

test("over HTTP, each command is refused", () => {
  const { cluster, expectUnchanged } = unfetched();
  for (const form of formsIn(KEY_FORMS))
    for (const [route, commands] of [
      ["", form],
      ["/pipeline", [form]],
      ["/multi-exec", [form]],
    ]) {
      const init = { method: "POST", body: JSON.stringify(commands) };
      const { status, text } = cluster.request(0, `/redis/app${route}`, init);
      expect(`${status} ${JSON.parse(text).error}`).toStartWith("503 UNAVAILABLE Cannot use");
    }
  expectUnchanged();
});
