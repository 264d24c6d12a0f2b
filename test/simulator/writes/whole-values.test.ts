/** No write turns a CRDT into a plain value unasked, and `replace` writes a whole value as one. Two clients use different nodes. */
import { describe, expect, test } from "bun:test";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { clientBeside } from "../../support/client-beside.ts";
import { LinkedClusters } from "../../support/linked-clusters.ts";
import { codeOf, expectWhole, get, post, put, remove } from "../../support/sim-requests.ts";
import { RIVAL_REPLACEMENTS } from "./whole-values.scenes.ts";

const ORDINARY = {
  ordinary: { strong: false },
  strict: { strong: false, strict: true },
  "blind puts as siblings": { strong: false, blindPut: "sibling" },
};
const EXACT = { strong: { strong: true }, cache: { cache: { bytesMax: "1MiB" } } };
const PATCHABLE = Object.entries({ ...ORDINARY, ...EXACT });
const WRONG_TYPE = { status: 409, code: "wrong-type" };
const NOTICE_MS = 20_000;

/** Ann's node is no replica of the key `k`, so it forwards her writes. Bob's is the last replica. */
function shop(properties: object = {}, cluster = new SimCluster("whole", { nodes: 4 }).form()) {
  const body = JSON.stringify(properties);
  expect(cluster.request(0, "/v1/buckets/b", { method: "PUT", body }).status).toBe(200);
  cluster.world.run(2000);
  const owners = cluster.ownersOf("b", "k");
  const away = cluster.present.find((node) => !owners.includes(node)) ?? 0;
  const handleAt = (node: number) => clientBeside(cluster, node).bucket("b");
  const patch = (node: number, change: object, headers = {}) =>
    cluster.request(node, "/v1/kv/b/k", { method: "PATCH", body: JSON.stringify(change), headers });
  const run = (story: () => Promise<unknown>) => cluster.world.runUntil(story());
  const [ann, bob] = [handleAt(away), handleAt(owners.at(-1))];
  return { cluster, owners, away, ann, bob, patch, run };
}

const failure = (call: Promise<unknown>) => call.then(() => "no failure").catch((error) => error);

test.each(PATCHABLE)(
  "a creating replace takes the context of an HTTP 404 (%s)",
  (_, properties) => {
    const { cluster, owners, away, patch } = shop(properties);
    for (const state of ["new", "deleted"]) {
      const context = get(cluster, away, "k").headers.get("X-Causal-Context");
      const headers = { "X-Causal-Context": context, "If-None-Match": "*" };
      expect(patch(away, { replace: { [state]: 1 } }, headers).status).toBe(200);
      expect(patch(owners.at(-1), { replace: { late: 1 } }, headers).status).toBe(412);
      expect(get(cluster, away, "k").text).toBe(`{"${state}":1}`);
      remove(cluster, away, "k");
    }
  },
);

describe.each(Object.entries(ORDINARY))("a plain write over a CRDT (%s)", (_, properties) => {
  test("is refused through every interface, and the CRDT stays", () => {
    const { cluster, away, ann, bob, run } = shop(properties);
    run(async () => {
      await bob.patch("k", { increment: { tea: 1 } });
      const { etag } = await ann.getEntry("k");
      const refusals = [
        await failure(ann.put("k", {})),
        await failure(ann.put("k", {}, { context: "" })),
        await failure(ann.put("k", {}, { ifMatch: etag })),
        await failure(ann.update("k", () => ({}))),
        (await ann.batch([{ op: "put", key: "k", value: {} }]))[0].error,
      ];
      for (const refusal of refusals) expect(refusal).toMatchObject(WRONG_TYPE);
      expect(refusals[0].message).toContain('{"replace":VALUE}');
      expect(refusals[0].message).not.toMatch(/delet/i);
    });
    for (const node of cluster.present)
      expect(codeOf(put(cluster, node, "k", "{}"))).toBe("409 wrong-type");
    const imported = post(cluster, away, "/v1/import/b", { key: "k", value: {} });
    expect(JSON.parse(imported.text).errors).toMatchObject([{ code: "wrong-type" }]);
    run(async () => expect(await bob.patch("k", { increment: { tea: 1 } })).toEqual({ tea: 2 }));
  });

  test("is stored if it asks for it, or if the CRDT is gone", () => {
    const { cluster, away, ann, bob, patch, run } = shop(properties);
    const contextNow = () => get(cluster, away, "k").headers.get("X-Causal-Context");
    const writes = [
      (context) =>
        put(cluster, away, "k", "1", { "X-Replace-Crdt": "true", "X-Causal-Context": context }),
      (context) => run(() => ann.put("k", 1, { replaceCrdt: true, context })),
      () => run(() => ann.update("k", () => 1, { replaceCrdt: true })),
      (context) =>
        run(() => ann.batch([{ op: "put", key: "k", value: 1, replaceCrdt: true, context }])),
      () => {
        run(() => bob.delete("k"));
        put(cluster, away, "k", "1", { "X-Causal-Context": contextNow() });
      },
    ];
    for (const write of writes) {
      expect(patch(0, { replace: { tea: 2 } }).status).toBe(200);
      write(contextNow());
      expect(get(cluster, 0, "k").text).toBe("1");
      const refusal = patch(0, { increment: 1 });
      expect(codeOf(refusal)).toBe("409 wrong-type");
      expect(JSON.parse(refusal.text).detail).toContain('{"replace":VALUE}');
      expect(JSON.parse(refusal.text).detail).not.toMatch(/delet/i);
    }
  });
});

test("an import and a Redis SET replace a CRDT on request, and a PUT replaces an expired one", () => {
  const { cluster, away, patch } = shop({ strong: false });
  const writes = [
    () => post(cluster, away, "/v1/import/b", { key: "k", value: "plain", replaceCrdt: true }),
    () => post(cluster, away, "/redis/b", ["SET", "k", "plain"]),
  ];
  for (const write of writes) {
    patch(0, { replace: 1 });
    write();
    expect(get(cluster, 0, "k").text).toBe("plain");
  }
  cluster.request(0, "/v1/kv/b/k", { method: "DELETE" });
  patch(0, { replace: 1 }, { "X-TTL": "1" });
  cluster.world.run(1500);
  expect(put(cluster, away, "k", "plain").status).toBe(204);
  expect(codeOf(put(cluster, away, "k", "x", { "X-Replace-Crdt": "please" }))).toBe(
    "400 bad-request",
  );
});

describe.each(PATCHABLE)("replace (%s)", (_, properties) => {
  test("makes a plain value patchable, keeps its expiry, and obeys If-Match", () => {
    const { ann, bob, run } = shop(properties);
    run(async () => {
      const value = { tea: 2, size: 14, langs: ["en", "de"], tags: ["a", "b"], seen: [], ok: true };
      await bob.put("k", value, { ttl: "1h" });
      const { etag, expiresAt } = await ann.getEntry("k");
      expect(await ann.patch("k", { replace: value }, { ifMatch: etag })).toEqual(value);
      const stale = await failure(bob.patch("k", { replace: { tea: 9 } }, { ifMatch: etag }));
      expect(stale.code).toBe("precondition-failed");
      const change = {
        increment: { tea: 1 },
        set: { size: 16, langs: ["fr"] },
        add: { seen: ["x"] },
        remove: { tags: ["a"] },
      };
      const changed = { tea: 3, size: 16, langs: ["fr"], tags: ["b"], seen: ["x"], ok: true };
      expect(await bob.patch("k", change)).toEqual(changed);
      const [result] = await ann.batch([{ op: "patch", key: "k", patch: { replace: { tea: 1 } } }]);
      expect(result.value).toEqual({ tea: 1 });
      expect(await bob.patch("k", { increment: { tea: 1 } })).toEqual({ tea: 2 });
      expect((await ann.getEntry("k")).expiresAt).toBe(expiresAt);
    });
  });

  test("stores what was sent through every interface, over a set", () => {
    const { cluster, away, ann, bob, patch, run } = shop(properties);
    const replace = { scores: [1, 2, 10, 2], at: [52, 13], constructor: { prototype: [2, 1] } };
    const writes = [
      () => patch(away, { replace }),
      () => run(() => ann.patch("k", { replace })),
      () => run(() => ann.batch([{ op: "patch", key: "k", patch: { replace } }])),
      () => post(cluster, away, "/v1/import/b", { key: "k", value: replace, crdt: true }),
    ];
    for (const write of writes) {
      patch(0, { replace: { scores: [1, 2], at: [13, 52] } });
      write();
      run(async () => expect(await bob.get("k")).toEqual(replace));
    }
    expect(patch(0, { replace: [2, 1, 2] }).text).toBe("[2,1,2]");
  });

  test("takes the TTL of its request, as a PUT does", () => {
    const { cluster, away, ann, patch, run } = shop(properties);
    const writes = [
      (ttl) => patch(away, { replace: 1 }, { "X-TTL": String(ttl) }),
      (ttl) => run(() => ann.patch("k", { replace: 1 }, { ttl })),
      (ttl) => run(() => ann.batch([{ op: "patch", key: "k", patch: { replace: 1 }, ttl }])),
      (ttl) => post(cluster, away, "/v1/import/b", { key: "k", value: 1, crdt: true, ttl }),
    ];
    for (const write of writes) {
      patch(0, { replace: 0 }, { "X-TTL": "never" });
      write(3600);
      expect(get(cluster, 0, "k").headers.get("X-Expires-At")).not.toBeNull();
      write(2);
      expect(patch(0, { increment: 1 }, { "X-TTL": "1" }).text).toBe("2");
      cluster.world.run(2500);
      expect(get(cluster, 0, "k").status).toBe(404);
    }
  });

  test("is followed by no increment that the counter cannot hold", () => {
    const { cluster, patch } = shop(properties);
    const { MAX_SAFE_INTEGER } = Number;
    patch(0, { replace: MAX_SAFE_INTEGER - 1 });
    expect(codeOf(patch(1, { increment: 5 }))).toMatch(/413 value-too-large|409 wrong-type/);
    expect(get(cluster, 0, "k").text).toBe(String(MAX_SAFE_INTEGER - 1));
  });

  test("and every update take the fields constructor and prototype", () => {
    const { ann, run } = shop(properties);
    run(async () => {
      await ann.patch("k", { increment: { constructor: 1 }, add: { prototype: ["a"] } });
      const changed = await ann.patch("k", {
        set: { constructor: "Ann" },
        delete: ["constructor"],
      });
      expect(changed).toEqual({ constructor: "Ann", prototype: ["a"] });
    });
  });

  test("refuses what is no counter, set or map", () => {
    const { patch } = shop(properties);
    for (const replace of ["text", null, 1.5, [[1]], { "": 1 }])
      expect(codeOf(patch(0, { replace }))).toBe("400 bad-request");
    expect(codeOf(patch(0, { replace: 1, increment: 1 }))).toBe("400 bad-request");
  });
});

test.each(Object.entries({ ...ORDINARY, ...EXACT }))(
  "a listed or exported CRDT can be patched after its import (%s)",
  (_, properties) => {
    const { cluster, away, ann, patch, run } = shop();
    patch(0, { increment: { tea: 2 }, set: { size: 14 } });
    run(async () => expect((await ann.entries().next()).value.isCrdt).toBe(true));
    const [listed] = JSON.parse(cluster.request(0, "/v1/kv/b?values=1").text).keys;
    expect(listed.crdt).toBe(true);
    const body = JSON.stringify(properties);
    const copied = (bucket: string, query: string, line: object) => {
      cluster.request(0, `/v1/buckets/${bucket}`, { method: "PUT", body });
      cluster.world.run(2000);
      expect(
        JSON.parse(post(cluster, away, `/v1/import/${bucket}${query}`, line).text).failed,
      ).toBe(0);
      const change = { method: "PATCH", body: '{"increment":{"tea":1},"set":{"size":16}}' };
      return JSON.parse(cluster.request(1, `/v1/kv/${bucket}/k`, change).text);
    };
    expect(copied("listed", "", listed)).toEqual({ tea: 3, size: 16 });
    const rest = { path: [2, 1, 2], car: { constructor: "Lotus" } };
    patch(0, { replace: { tea: 2, size: 14, ...rest } });
    const exported = JSON.parse(cluster.request(0, "/v1/export/b").text);
    expect(copied("merged", "", exported)).toEqual({ tea: 3, size: 16, ...rest });
    expect(copied("rewritten", "?mode=write", exported)).toEqual({ tea: 3, size: 16, ...rest });
  },
);

test("an lww bucket refuses a CRDT, also from an import", () => {
  const { cluster, patch } = shop({ conflicts: "lww" });
  expect(codeOf(patch(0, { replace: 1 }))).toBe("409 wrong-type");
  const imported = post(cluster, 0, "/v1/import/b", { key: "k", value: 1, crdt: true });
  expect(JSON.parse(imported.text).errors).toMatchObject([{ code: "wrong-type" }]);
});

test("a field that was updated keeps its type, a list its order, and a context is refused", () => {
  const { cluster, patch } = shop();
  patch(0, { replace: { tea: 1, tags: ["a"] } });
  patch(1, { increment: { tea: 1 } });
  expect(codeOf(patch(2, { set: { tea: 5 } }))).toBe("409 wrong-type");
  const many = Array.from({ length: 200 }, (_, at) => `tag ${999 - at}`);
  expect(JSON.parse(patch(2, { replace: { tags: many } }).text).tags).toEqual(many);
  expect(patch(3, { set: { tags: "none" } }).text).toBe('{"tags":"none"}');
  const context = get(cluster, 0, "k").headers.get("X-Causal-Context");
  expect(codeOf(patch(0, { replace: 1 }, { "X-Causal-Context": context }))).toBe("400 bad-request");
  const tooMany = { a: Array.from({ length: 6000 }, (_, at) => at + 1e4) };
  expect(codeOf(patch(0, { replace: { ...tooMany, b: tooMany.a } }))).toBe("413 value-too-large");
  expect(patch(0, { replace: {} }).status).toBe(204);
  expect(get(cluster, 1, "k").status).toBe(404);
});

describe("at two coordinators", () => {
  const ONE = { "X-Consistency": "ONE" };

  /** The last replica is cut off while `story` runs. Returns the value at rest. */
  function afterPartition(first: object | undefined, story) {
    const made = shop();
    const { cluster, owners, patch } = made;
    const alone = owners.at(-1);
    const whileCutOff = (act: () => void) => {
      cluster.cutOff([alone]);
      cluster.world.run(NOTICE_MS);
      act();
      cluster.heal();
      expectWhole(cluster);
    };
    // So that this replica has a total of its own, which it continues later.
    if (first !== undefined) whileCutOff(() => patch(alone, first, ONE));
    whileCutOff(() => story({ ...made, alone, other: owners[0] }));
    return { ...made, value: JSON.parse(get(cluster, 0, "k").text) };
  }

  test("two whole values are not added up, and each increment counts", () => {
    const { value } = afterPartition({ increment: { tea: 7 } }, ({ patch, alone, other }) => {
      expect(patch(other, { replace: { tea: 2, milk: 1 } }).status).toBe(200);
      expect(patch(other, { increment: { tea: 10 } }).status).toBe(200);
      expect(patch(alone, { replace: { tea: 3 } }, ONE).status).toBe(200);
      expect(patch(alone, { increment: { tea: 100 } }, ONE).status).toBe(200);
    });
    expect(value).toEqual({ tea: 113 });
  });

  test.each(RIVAL_REPLACEMENTS.map((scene) => [scene.name, scene] as const))(
    "a replacement that got HTTP 504 does not return into the next one: %s",
    (_, scene) => scene(1),
  );

  test("two first updates of a list bring back no removed member", () => {
    const first = { replace: ["c", "b", "a"] };
    const { value } = afterPartition(first, ({ patch, alone, other }) => {
      expect(patch(other, { remove: ["a"] }).text).toBe('["b","c"]');
      expect(patch(alone, { remove: ["b"], add: ["d"] }, ONE).text).toBe('["a","c","d"]');
    });
    expect(value).toEqual(["c", "d"]);
  });

  test("a concurrent increment is added to the new amount, without the replaced one", () => {
    const { value } = afterPartition({ increment: { tea: 7 } }, ({ patch, alone, other }) => {
      expect(patch(other, { replace: { tea: 2 } }).status).toBe(200);
      expect(patch(alone, { increment: { tea: 1 } }, ONE).text).toBe('{"tea":8}');
    });
    expect(value).toEqual({ tea: 3 });
  });

  test("a PUT that has missed the CRDT is its sibling, until a whole value resolves them", () => {
    const { cluster, away, value, patch, run } = afterPartition(undefined, (cut) => {
      expect(cut.patch(cut.other, { increment: { tea: 1 } }).status).toBe(200);
      expect(put(cut.cluster, cut.alone, "k", '{"milk":1}', ONE).status).toBe(204);
    });
    expect(value.siblings).toMatchObject([{ value: '{"milk":1}' }, { merged: true }]);
    const resolve = (siblings) => Object.assign({}, ...siblings.map(({ value }) => value));
    const carts = clientBeside(cluster, away).bucket("b", { resolve });
    run(async () => expect(await carts.get("k")).toEqual({ tea: 1, milk: 1 }));
    expect(JSON.parse(patch(0, { increment: { tea: 1 } }).text).detail).toContain("replace");
    expect(patch(0, { replace: { tea: 1, milk: 1 } }).status).toBe(200);
    expect(patch(1, { increment: { tea: 1 } }).text).toBe('{"milk":1,"tea":2}');
  });

  test("a retry does not undo a later increment", () => {
    const { patch } = shop();
    const once = { "Idempotency-Key": "correction" };
    patch(0, { replace: { tea: 2 } }, once);
    patch(1, { increment: { tea: 1 } });
    expect(patch(2, { replace: { tea: 2 } }, once).text).toBe('{"tea":3}');
  });
});

test("of the replacements in two linked clusters, one wins as a whole", () => {
  const linked = new LinkedClusters("whole").link();
  const [eu, us] = linked.sides as [SimCluster, SimCluster];
  const patch = (side: SimCluster, change: object) =>
    side.request(0, "/v1/kv/shop/k", { method: "PATCH", body: JSON.stringify(change) });
  const heal = linked.cut();
  patch(eu, { replace: { roles: ["user", "admin"], note: "first" } });
  patch(eu, { add: { roles: ["guest"] } });
  linked.world.run(1000);
  patch(us, { replace: { roles: ["user"], at: [52, 13] } });
  heal();
  const texts = () => linked.sides.map((side) => linked.get(side, "k").text);
  eu.waitFor("both clusters agree", () => new Set(texts()).size === 1, 60_000);
  expect(texts()[0]).toBe('{"at":[52,13],"roles":["guest","user"]}');
});

test("the export of the longest list can be imported", () => {
  const { cluster, patch } = shop({}, new SimCluster("long", { nodes: 1 }).form());
  const scores = Array.from({ length: 10_000 }, (_, at) => at % 7);
  expect(patch(0, { replace: { scores } }, { "X-TTL": "1h" }).status).toBe(200);
  const line = JSON.parse(cluster.request(0, "/v1/export/b").text);
  expect(JSON.parse(post(cluster, 0, "/v1/import/copy", line).text).errors).toEqual([]);
  expect(JSON.parse(cluster.request(0, "/v1/kv/copy/k").text)).toEqual({ scores });
});

describe("the TTL never, in a bucket with a ttl", () => {
  const NEVER = { "X-TTL": "never" };
  const KINDS = { ordinary: ORDINARY.ordinary, ...EXACT };
  const expiryAt = (cluster: SimCluster) => {
    const { status, headers } = get(cluster, 0, "k");
    expect(status).toBe(200);
    return headers.get("X-Expires-At");
  };

  test.each(Object.entries(KINDS))("holds for each write of a whole value (%s)", (_, kind) => {
    const { cluster, away, ann, patch, run } = shop({ ...kind, ttl: 60 });
    const imported = (query: string, row: object) =>
      post(cluster, away, `/v1/import/b${query}`, row);
    const writes = [
      () => put(cluster, away, "k", "1", NEVER),
      () => run(() => ann.put("k", 1, { ttl: "never", context: "" })),
      () => run(() => ann.update("k", () => 1, { ttl: "never" })),
      () => run(() => ann.batch([{ op: "put", key: "k", value: 1, ttl: "never", context: "" }])),
      () => imported("", { key: "k", value: 1, ttl: "never" }),
      () => imported("?key=id&expiry-field=end", { id: "k", end: 0 }),
      () => imported("", { key: "k", value: 1, ttl: "never", crdt: true }),
      () => patch(away, { replace: 1 }, NEVER),
    ];
    for (const write of writes) {
      put(cluster, away, "k", "0", { "X-Replace-Crdt": "true" });
      expect(expiryAt(cluster)).not.toBeNull();
      write();
      expect(expiryAt(cluster)).toBeNull();
    }
    expect(codeOf(patch(away, { increment: 1 }, NEVER))).toBe("400 bad-ttl");
    expect(patch(away, { increment: 1 }).text).toBe("2");
    cluster.world.run(62_000);
    expect(expiryAt(cluster)).toBeNull();
    remove(cluster, away, "k");
    patch(away, { replace: 1 }, NEVER);
    expect(expiryAt(cluster)).toBeNull();
  });
});

describe("delete of a handle that has read an older version", () => {
  const { strong, ...others } = { ...ORDINARY, ...EXACT, lww: { conflicts: "lww" } };

  test.each(Object.entries(others))("removes the key (%s)", (_, properties) => {
    const { ann, bob, run } = shop(properties);
    run(async () => {
      await bob.put("k", "first");
      await Promise.all([ann.get("k"), bob.get("k")]);
      await bob.put("k", "second");
      await ann.delete("k");
      await ann.put("k", "third");
      expect(await bob.get("k")).toBe("third");
      await bob.put("k", "fourth");
      await ann.delete("k");
      expect(await bob.get("k")).toBeUndefined();
    });
  });

  test("removes a cart that another server has filled since", () => {
    const { ann, bob, run } = shop();
    run(async () => {
      await ann.patch("k", { increment: { tea: 1 } });
      await bob.patch("k", { increment: { milk: 1 } });
      await ann.delete("k");
      expect(await bob.get("k")).toBeUndefined();
    });
  });

  test("spares the newer value if its caller passes the context", () => {
    const { ann, bob, run } = shop();
    run(async () => {
      await bob.put("k", "first");
      const { context } = await ann.getEntry("k");
      await bob.put("k", "second");
      await ann.delete("k", { context });
      expect((await bob.getEntry("k")).siblings).toMatchObject([
        { isDeleted: true },
        { value: "second" },
      ]);
    });
  });

  test.each(["absent", "present"])(
    "fails in a strong bucket, after a read of the %s key",
    (state) => {
      const { ann, bob, run } = shop(strong);
      run(async () => {
        if (state === "present") await bob.put("k", "first");
        await ann.get("k");
        if (state === "absent") await ann.put("k", "first");
        await bob.put("k", "second");
        expect((await failure(ann.delete("k"))).code).toBe("precondition-failed");
        expect(await bob.get("k")).toBe("second");
      });
    },
  );
});
