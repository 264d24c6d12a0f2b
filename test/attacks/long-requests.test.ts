/** Somebody who was let in and goes on and on: what a token began ends soon after the token does. */
import { createHash } from "node:crypto";
import { describe, expect, test } from "bun:test";
import { Access } from "../../src/http/gate/access.ts";
import { TokenTable } from "../../src/http/tokens/token-table.ts";
import { type Fixture, fixture, jsonOf, problemOf } from "../http/fixture.ts";
import { passTurns } from "../support/pass-turns.ts";
import { TurnClock } from "../support/fakes/turn-clock.ts";
import { bearer, entry } from "./closed-node.ts";

const digest = (text: string): Uint8Array => createHash("sha256").update(text).digest();
const BEGIN_MS = Date.parse("2026-01-01T00:00:00Z");
const GUEST = entry("guest", ["read", "write"]);
const BOSS = entry("boss", ["read", "write"]);

interface Scene extends Fixture {
  readonly access: Access;
  readonly clock: TurnClock;
}

async function scene(guest = GUEST): Promise<Scene> {
  const clock = new TurnClock();
  clock.setWall(BEGIN_MS);
  const access = new Access(new TokenTable([BOSS, guest]), digest, clock);
  const made = await fixture({ access, clock });
  await made.kv.buckets.set("demo", "patch", {});
  return { ...made, access, clock };
}

/** Ways in which a token comes to allow less than it did. */
const ENDS: readonly [string, typeof GUEST, (scene: Scene) => void, number, string][] = [
  [
    "is withdrawn",
    GUEST,
    ({ access }) => access.replace(new TokenTable([BOSS])),
    401,
    "unauthenticated",
  ],
  [
    "is over",
    entry("guest", ["read", "write"], { expiresAt: "2026-01-01T00:00:01Z" }),
    () => undefined,
    401,
    "unauthenticated",
  ],
  [
    "has lost its role",
    GUEST,
    ({ access }) => access.replace(new TokenTable([BOSS, entry("guest", ["metrics"])])),
    403,
    "forbidden",
  ],
  [
    "is good for another bucket",
    GUEST,
    ({ access }) =>
      access.replace(
        new TokenTable([
          BOSS,
          entry("guest", ["read", "write"], { scopes: [{ bucket: "other" }] }),
        ]),
      ),
    403,
    "forbidden",
  ],
];

/** A record, and as much behind it as an import reads before it takes the first. */
const FIRST_LINES = `{"key":"a","value":"1"}\n${"\n".repeat(128 * 1024)}`;

/** A body that is sent by hand. */
function slowBody(): { body: ReadableStream<Uint8Array>; say(text: string): void; end(): void } {
  let controller: ReadableStreamDefaultController<Uint8Array>;
  const body = new ReadableStream<Uint8Array>({
    start: (given) => {
      controller = given;
    },
  });
  return {
    body,
    say: (text) => controller.enqueue(new TextEncoder().encode(text)),
    end: () => controller.close(),
  };
}

describe.each(ENDS)("a token that %s", (_, guest, change, status, code) => {
  test("ends an import that goes on, which says how far it came", async () => {
    const f = await scene(guest);
    const { body, say } = slowBody();
    const answer = f.send("POST /v1/import/demo", body, bearer("guest"));
    say(FIRST_LINES);
    await passTurns();
    expect(f.spy.writeCount).toBe(1);
    change(f);
    f.clock.advance(1000);
    say('{"key":"b","value":"2"}\n');
    const problem = await problemOf(await answer, status, code);
    expect(problem).toMatchObject({ imported: 1, failed: 0 });
    expect(f.spy.writeCount).toBe(1);
  });

  test("ends bodies that nobody hears anything of", async () => {
    const f = await scene(guest);
    const bodies = ["POST /v1/import/demo", "PUT /v1/kv/demo/a"].map((line) => {
      const { body, say } = slowBody();
      say("{");
      return f.send(line, body, bearer("guest"));
    });
    await passTurns();
    change(f);
    f.clock.advance(1000);
    for (const answer of bodies) await problemOf(await answer, status, code);
    expect(f.spy.writeCount).toBe(0);
  });

  test("breaks an export and a listing as lines", async () => {
    const f = await scene(guest);
    for (let i = 0; i < 100; i++)
      await f.send(`PUT /v1/kv/demo/${i}`, "x".repeat(4000), bearer("boss"));
    const lines = { ...bearer("guest"), Accept: "application/x-ndjson" };
    const streams = [
      await f.send("GET /v1/export/demo", null, bearer("guest")),
      await f.send("GET /v1/kv/demo?values=1", null, lines),
    ];
    change(f);
    f.clock.advance(1000);
    for (const stream of streams) {
      expect(stream.status).toBe(200);
      await expect(stream.text()).rejects.toThrow();
    }
  });

  test("stops a batch between its operations", async () => {
    const f = await scene(guest);
    let open = (): void => undefined;
    f.spy.writeGate = new Promise((resolve) => (open = resolve));
    const ops = Array.from({ length: 100 }, (__, i) => ({
      op: "put",
      bucket: "demo",
      key: String(i),
      value: "x",
    }));
    const answer = f.send("POST /v1/batch", JSON.stringify({ ops }), bearer("guest"));
    await passTurns();
    change(f);
    f.clock.advance(1000);
    open();
    const { results } = await jsonOf(await answer);
    const statuses = results.map((result: any) => result.status);
    expect(statuses.slice(0, 64)).toEqual(Array(64).fill(204));
    expect(statuses.slice(64)).toEqual(Array(36).fill(status));
  });
});

test("other tokens go on, and so does one that was given again as it was", async () => {
  const f = await scene();
  const { body, say, end } = slowBody();
  const answer = f.send("POST /v1/import/demo", body, bearer("boss"));
  say(FIRST_LINES);
  await passTurns();
  f.access.replace(new TokenTable([BOSS]));
  f.clock.advance(1000);
  say('{"key":"b","value":"2"}\n');
  end();
  expect(await jsonOf(await answer)).toMatchObject({ imported: 2 });
});
