import { describe, expect, test } from "bun:test";
import { LinkedClusters } from "../../support/linked-clusters.ts";

describe("two clusters with a bucket in common", () => {
  test("what is written at one side is read at the other, a round trip later", () => {
    const both = new LinkedClusters("links");
    const [eu, us] = both.sides as [never, never];
    both.link();
    expect(both.put(eu, "tea", "green").status).toBe(204);
    both.world.run(200);
    expect(both.get(us, "tea", {}, 2).text).toBe("green");
    expect(
      both.put(us, "tea", "black", {
        "X-Causal-Context": both.get(us, "tea").headers.get("X-Causal-Context")!,
      }).status,
    ).toBe(204);
    both.world.run(200);
    expect(both.get(eu, "tea", {}, 1).text).toBe("black");
  });

  test("EACH_QUORUM: at once in both; refused with nothing written while one is cut off", () => {
    const both = new LinkedClusters("each");
    const [eu, us] = both.sides as [never, never];
    both.link();
    const each = { "X-Consistency": "EACH_QUORUM" };
    expect(both.put(eu, "pay", "7", each).status).toBe(204);
    expect(both.get(us, "pay").text).toBe("7");
    both.put(us, "pay2", "8");
    expect(both.get(eu, "pay2", each).text).toBe("8");
    const heal = both.cut();
    both.world.run(12_000);
    const refused = both.put(eu, "pay", "9", each);
    expect([refused.status, JSON.parse(refused.text).code]).toEqual([503, "unavailable"]);
    expect(both.get(eu, "pay").text).toBe("7");
    heal();
  });

  test("after a cut each side gets what the other has written and deleted meanwhile", () => {
    const both = new LinkedClusters("cut");
    const [eu, us] = both.sides as [never, never];
    both.link();
    both.put(eu, "old", "x");
    both.world.run(500);
    const heal = both.cut();
    both.world.run(10_000);
    for (let i = 0; i < 50; i++) {
      both.put(eu, `e${i}`, `${i}`);
      both.put(us, `u${i}`, `${i}`);
    }
    both.delete(us, "old", both.get(us, "old").headers.get("X-Causal-Context")!);
    expect(both.get(eu, "u1").status).toBe(404);
    heal();
    both.world.run(20_000);
    for (let i = 0; i < 50; i++) {
      expect(both.get(us, `e${i}`).text).toBe(`${i}`);
      expect(both.get(eu, `u${i}`).text).toBe(`${i}`);
    }
    expect(both.get(eu, "old").status).toBe(404);
  });
});

const codeOf = ({ status, text }: { status: number; text: string }): string =>
  `${status} ${text === "" ? "" : (JSON.parse(text).code ?? "")}`.trim();

test("counts that both sides of a cut have raised are added up; what a command of Redis has made is there, too", () => {
  const both = new LinkedClusters("counts");
  const [eu, us] = both.sides as [any, any];
  both.link();
  const raise = (side: any, at: number) => {
    const patch = { method: "PATCH", body: '{"increment":{"tea":1}}' };
    expect(side.request(at, "/v1/kv/shop/cart", patch).status).toBe(200);
  };
  raise(eu, 0);
  for (let at = 0; at < 3; at++)
    expect(
      eu.request(at, "/redis/shop", { method: "POST", body: '["INCR","visits"]' }).status,
    ).toBe(200);
  both.world.run(1000);
  expect(both.get(us, "visits").text).toBe("3");
  const heal = both.cut();
  for (let i = 0; i < 6; i++) {
    raise(eu, i % 3);
    raise(us, i % 3);
  }
  heal();
  both.world.run(15_000);
  for (const side of both.sides) expect(both.get(side, "cart").text.trim()).toBe('{"tea":13}');
});

describe("a bucket that is to be linked", () => {
  test("the first copy brings what one side has; two that both hold something are merged only when that is said", () => {
    const both = new LinkedClusters("first copy");
    const [eu, us] = both.sides as [never, never];
    for (let i = 0; i < 300; i++) both.put(eu, `k${i}`, `${i}`);
    both.link();
    both.world.run(10_000);
    for (let i = 0; i < 300; i++) expect(both.get(us, `k${i}`, {}, i % 3).text).toBe(`${i}`);
    both.patch(eu, { links: [] });
    both.patch(us, { links: [] });
    both.put(us, "only here", "x");
    const links = [both.linkTo(us)];
    expect(codeOf(both.patch(eu, { links }))).toBe("409 link-conflict");
    expect(both.patch(eu, { links, merge: true }).status).toBe(200);
    both.patch(us, { links: [both.linkTo(eu)], merge: true });
    both.waitFor(us, ["up"]);
    both.world.run(10_000);
    expect(both.get(eu, "only here").text).toBe("x");
  });

  test("a follower takes no writes of clients until it is promoted", () => {
    const both = new LinkedClusters("follower");
    const [eu, us] = both.sides as [never, never];
    both.patch(us, { links: [both.linkTo(eu)], readOnly: true });
    both.patch(eu, { links: [both.linkTo(us)] });
    both.waitFor(eu, ["up"]);
    both.put(eu, "a", "1");
    both.world.run(500);
    expect(both.get(us, "a").text).toBe("1");
    expect(codeOf(both.put(us, "a", "2"))).toBe("409 read-only");
    expect(codeOf(both.delete(us, "a", ""))).toBe("409 read-only");
    const line = JSON.stringify({ key: "a", value: "3" });
    const imported = {
      method: "POST",
      body: line,
      headers: { "Content-Type": "application/x-ndjson" },
    };
    expect((us as any).request(0, "/v1/import/shop", imported).text).toContain("read-only");
    both.patch(us, { readOnly: false });
    expect(both.put(us, "b", "2").status).toBe(204);
  });

  test("nothing flows while the sides do not name each other, or have the bucket in different ways", () => {
    const both = new LinkedClusters("differ");
    const [eu, us] = both.sides as [never, never];
    const shown = () => (eu as any).json(0, "/v1/links").links[0];
    both.patch(eu, { links: [both.linkTo(us)] });
    both.put(eu, "a", "1");
    both.world.run(10_000);
    expect(shown().state).toBe("waiting");
    both.patch(us, { links: [both.linkTo(eu)], conflicts: "lww" });
    both.world.run(10_000);
    expect(shown().state).toBe("refused");
    expect(shown().why).toContain('"conflicts" is siblings here and lww there');
    expect(both.get(us, "a").status).toBe(404);
    both.patch(us, { conflicts: "siblings" });
    both.waitFor(eu, ["up"]);
    both.world.run(10_000);
    expect(both.get(us, "a").text).toBe("1");
  });

  test("cannot be linked to its own cluster, nor where it is strong, nor lose its links in silence", () => {
    const both = new LinkedClusters("refusals");
    const [eu, us] = both.sides as [any, any];
    both.put(eu, "a", "1");
    expect(codeOf(both.patch(eu, { links: [both.linkTo(eu)] }))).toBe("409 link-conflict");
    expect(codeOf(both.patch(eu, { links: ["ftp://us"] }))).toBe("400 bad-property");
    expect(codeOf(both.patch(eu, { links: ["http://me@us:1"] }))).toBe("400 bad-property");
    expect(both.patch(eu, { strong: true }, "locks").status).toBe(200);
    expect(codeOf(both.patch(eu, { links: [both.linkTo(us)] }, "locks"))).toBe("400 bad-property");
    expect(both.patch(eu, { links: [both.linkTo(us)] }).status).toBe(200);
    const put = { method: "PUT", body: '{"ttl":60}' };
    expect(codeOf(eu.request(0, "/v1/buckets/shop", put))).toBe("409 link-conflict");
    expect(codeOf(eu.request(0, "/v1/buckets/shop", { method: "DELETE" }))).toBe(
      "409 link-conflict",
    );
  });
});

test("a cut so short that nobody has noticed it: what was written meanwhile is there soon after", () => {
  const both = new LinkedClusters("short cut", ["eu", "us"], { linkCheckMs: "1h" });
  const [eu, us] = both.sides as [never, never];
  both.link();
  both.world.run(3000);
  const heal = both.cut();
  // The requests are under way when the line is there again, and end without an answer.
  for (let i = 0; i < 30; i++) both.put(eu, `k${i}`, `${i}`, {}, i % 3);
  heal();
  both.world.run(40_000);
  for (let i = 0; i < 30; i++) expect(both.get(us, `k${i}`).text).toBe(`${i}`);
  const { links } = (eu as any).json(0, "/v1/links");
  expect(links[0].lagSeconds).toBe(0);
});
