/** A parameter that is nearly one that its route knows is refused by name: the request would be done without it. */
import { describe, expect, test } from "bun:test";
import { twinsOf } from "../../src/http/request/header-schema.ts";
import { ROUTES } from "../../src/http/routes.ts";
import { fixture, problemOf } from "./fixture.ts";

const KNOWING = ROUTES.map(({ method, path, query, parameters, headers }) => ({
  line: `${method} ${path.replaceAll(/\{\w+\}/g, "demo")}`,
  names: [
    ...Object.keys(query?.shape ?? {}),
    ...Object.keys(parameters?.shape ?? {}),
    ...(headers === undefined ? [] : twinsOf(headers).map(([, name]) => name)),
  ],
})).filter(({ names }) => names.length > 0);

describe("a parameter that is nearly known", () => {
  test("each with one letter less, one too many, or in capitals is 400 and named", async () => {
    const f = await fixture();
    expect(KNOWING.length).toBeGreaterThan(10);
    for (const { line, names } of KNOWING)
      for (const name of names) {
        const middle = name.length >> 1;
        for (const typed of [
          name.slice(0, middle) + name.slice(middle + 1),
          name.slice(1),
          name.slice(0, middle) + name[middle] + name.slice(middle),
          name.toUpperCase(),
        ]) {
          if (names.includes(typed)) continue;
          const answer = await f.send(`${line}?${typed}=1`, line.startsWith("GET") ? null : "{}");
          const { detail } = await problemOf(answer, 400, "bad-request");
          expect(detail).toStartWith(`Cannot use the parameter "${typed}": want "`);
        }
      }
    expect(f.spy.writeCount).toBe(0);
  });

  test.each([
    ["PUT /v1/kv/demo/a?tll=60", "ttl"],
    ["PUT /v1/kv/demo/a?TTL=60", "ttl"],
    ["PUT /v1/kv/demo/a?x-ttl=60", "ttl"],
    ["PUT /v1/kv64/demo/YQ?consistancy=ALL", "consistency"],
    ["PUT /v1/kv/demo/a?X-Causal-Context=x", "context"],
    ["PUT /v1/kv/demo/a?Meta-Author=Ann", "meta-Author"],
    ["POST /v1/kv/demo?time-out=1s", "timeout"],
    ["GET /v1/kv/demo/a?explian=1", "explain"],
    ["GET /v1/kv/demo?prefx=a", "prefix"],
    ["GET /v1/kv/demo?limti=1", "limit"],
    ["POST /v1/import/demo?moda=write", "mode"],
    ["POST /v1/kv/demo?prefx=a", "prefix"],
    ["POST /v1/import/demo?tll=60", "ttl"],
    ["POST /v1/batch?tll=60", "ttl"],
    ["POST /v1/batch?consistancy=ALL", "consistency"],
  ])("%s: %s", async (line, meant) => {
    const f = await fixture();
    const { detail } = await problemOf(
      await f.send(line, line.startsWith("GET") ? null : "{}"),
      400,
      "bad-request",
    );
    expect(detail).toEndWith(`want "${meant}"`);
    expect(f.spy.writeCount).toBe(0);
  });

  test("others pass: programs add some of their own", async () => {
    const f = await fixture();
    const own = [
      "_",
      "v",
      "t",
      "id",
      "ts",
      "url",
      "sort",
      "page",
      "version",
      "access_token",
      "utm_source",
      "fbclid",
    ];
    own.push("meta-ttl", "meta-x", "a".repeat(2000));
    for (const name of own) {
      expect((await f.send(`PUT /v1/kv/demo/a?${name}=1`, "x")).status).toBe(204);
      expect((await f.send(`GET /v1/kv/demo/a?${name}=1`)).status).toBe(200);
      expect((await f.send(`GET /v1/kv/demo?${name}=1`)).status).toBe(200);
    }
    for (const path of ["/healthz?Verbose=1&%zz", "/ui?prefx=a", "/v1/cluster?x"])
      expect((await f.send(`GET ${path}`)).status).toBe(200);
  });
});
