/** Values as streams: what is sent again and what is not, and downloads that go on at another node. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { HutchClient, RequestError, SiblingsError, ValueError } from "../../src/client/index.ts";
import { FakeWorld, cut, never, problem, refuse, reply } from "./fake-world.ts";

const A = "http://a:7001";
const B = "http://b:7001";
const FILM = "0123456789".repeat(3);

function mediaOf(answer, options = {}) {
  const world = new FakeWorld(answer);
  world.randomNext = 0;
  const client = new HutchClient({
    urls: [A, B],
    routing: "any",
    ...options,
    platform: { ...world.platform, ...options.platform },
  });
  world.randomNext = 0.5;
  return { world, media: client.bucket("media") };
}

const failureOf = (work) =>
  work.then(
    (value) => expect.unreachable(`it worked: ${JSON.stringify(value)}`),
    (thrown) => thrown,
  );

async function* pieces(...texts) {
  for (const text of texts) yield new TextEncoder().encode(text);
}

describe("upload()", () => {
  const fails = (count) => (_, sentCount) => (sentCount <= count ? cut() : reply(204, null));

  test.each([
    ["a Blob", new Blob([FILM], { type: "video/webm" }), "video/webm"],
    ["a File", new File([FILM], "film.webm", { type: "video/webm" }), "video/webm"],
    ["bytes", new TextEncoder().encode(FILM), null],
    ["a function that opens a stream", () => pieces(FILM.slice(0, 9), FILM.slice(9)), null],
    ["a promise of a stream", async () => new Blob([FILM]).stream(), null],
  ])(
    "%s is sent whole to the next node, under the same idempotency key",
    async (_, source, type) => {
      const { world, media } = mediaOf(fails(1));
      await world.run(media.upload("film", source));
      expect(world.sent.map(({ url, body }) => `${new URL(url).host} ${body}`)).toEqual([
        `a:7001 ${FILM}`,
        `b:7001 ${FILM}`,
      ]);
      for (const { headers } of world.sent) {
        expect(headers.get("Idempotency-Key")).toBe("key-1");
        expect(headers.get("Content-Type")).toBe(type);
        expect(headers.get("Content-Length")).toBe(typeof source === "function" ? null : "30");
      }
    },
  );

  test("a stream is sent once, and the error says what can be sent again", async () => {
    for (const source of [pieces(FILM), new Blob([FILM]).stream()]) {
      const { world, media } = mediaOf(fails(1));
      const error = await failureOf(world.run(media.upload("film", source)));
      expect(error).toBeInstanceOf(RequestError);
      expect(error).toMatchObject({
        code: "node-unreachable",
        retry: "safe-with-idempotency-key",
        message: expect.stringContaining(
          "a stream can be sent only once; use a Blob, or a function",
        ),
      });
      expect(world.sent).toHaveLength(1);
    }
  });

  test("a stream that nobody has begun to read goes to the next node", async () => {
    const taken = [];
    const send = async (url, { body }) => {
      if (url.startsWith(A)) return refuse();
      taken.push(await new Response(body).text());
      return reply(204, null);
    };
    const { world, media } = mediaOf(refuse, { platform: { send } });
    await world.run(media.upload("film", pieces("0", "1")));
    expect(taken).toEqual(["01"]);
  });

  test("what cannot be read is no fault of a node, and is told as it is", async () => {
    const broken = async function* () {
      yield* pieces("0");
      throw new Error("the disk is gone");
    };
    const texts = async function* () {
      yield "text";
    };
    for (const [source, reason] of [
      [broken, "the disk is gone"],
      [async () => Promise.reject(new Error("no such film")), "no such film"],
      [texts, "it gives something else than bytes"],
      [Bun.file("/none/such/film"), "ENOENT"],
    ]) {
      const { world, media } = mediaOf(() => reply(204, null));
      const error = await failureOf(world.run(media.upload("film", source)));
      expect(error).toBeInstanceOf(ValueError);
      expect(error.message).toStartWith("Cannot read what is to be sent: ");
      expect(error.message).toContain(reason);
      expect(world.sent).toHaveLength(0);
    }
  });

  test("takes as long as it takes, but no minute of silence", async () => {
    const told = [];
    const slow = (world, count) =>
      async function* () {
        for (let i = 0; i < count; i++) {
          await new Promise((resolve) => world.platform.alarm(50_000, resolve));
          yield* pieces("0123456789");
        }
      };
    const { world, media } = mediaOf(() => reply(204, null));
    const onProgress = (done, total) => told.push([done, total]);
    await world.run(media.upload("film", slow(world, 5), { onProgress }));
    expect(world.nowMs).toBe(250_000);
    expect(told).toEqual([10, 20, 30, 40, 50].map((done) => [done, undefined]));
    // Copies of something long take longer than a node gives them by itself.
    expect(world.sent[0].headers.get("X-Timeout")).toBe("59900ms");

    const silent = mediaOf(() => new Promise(() => undefined), { retries: 1 });
    const error = await failureOf(silent.world.run(silent.media.upload("film", new Blob(["x"]))));
    expect(error).toMatchObject({ code: "write-indeterminate" });
    expect(silent.world.sent.map(({ atMs }) => atMs)).toEqual([0, 60_000]);
    expect(silent.world.pendingAlarms).toBe(0);
  });

  test("what a source says when it is let go does not end the upload", async () => {
    const opened = [];
    const source = () => {
      const end = Promise.withResolvers();
      opened.push(end);
      const next = () => (opened.length === 1 ? end.promise : Promise.resolve({ done: true }));
      const letGo = async () => end.reject(new Error("premature close"));
      return { [Symbol.asyncIterator]: () => ({ next, return: letGo }) };
    };
    const send = async (url, { body }) => {
      if (!url.startsWith(A)) return reply(204, (await new Response(body).text()) || null);
      const reader = body.getReader();
      const read = reader.read();
      await Bun.sleep(1);
      await reader.cancel();
      await read;
      await Bun.sleep(1);
      return cut();
    };
    const { world, media } = mediaOf(refuse, { platform: { send } });
    await world.run(media.upload("film", source));
    expect(opened).toHaveLength(2);
  });

  test("a source that is opened when nobody wants it any more is let go", async () => {
    const { promise: isLetGo, resolve: letGo } = Promise.withResolvers();
    const isCancelled = Promise.withResolvers();
    const source = async () => {
      await isCancelled.promise;
      return { [Symbol.asyncIterator]: () => ({ next: () => never(), return: letGo }) };
    };
    const send = async (_, { body }) => {
      const reader = body.getReader();
      void reader.read();
      // The stream begins a moment after it is made.
      await Bun.sleep(1);
      await reader.cancel();
      isCancelled.resolve();
      return cut();
    };
    const { world, media } = mediaOf(refuse, { platform: { send }, retries: 0 });
    await failureOf(world.run(media.upload("film", source)));
    await isLetGo;
  });

  test("ends with its signal, and lets go of the source", async () => {
    let isOpen = true;
    const source = async function* () {
      try {
        for (;;) yield* pieces("0");
      } finally {
        isOpen = false;
      }
    };
    const controller = new AbortController();
    const send = async (_, { body, signal }) => {
      const reader = body.getReader();
      signal.addEventListener("abort", () => reader.cancel(signal.reason));
      while (!(await reader.read()).done) await Bun.sleep(0);
      throw signal.reason;
    };
    const { media } = mediaOf(refuse, { platform: { send } });
    const onProgress = (done) => done === 5 && controller.abort(new Error("enough"));
    const { signal } = controller;
    const error = await failureOf(media.upload("film", source, { signal, onProgress }));
    expect(error.message).toBe("enough");
    await Bun.sleep(1);
    expect(isOpen).toBe(false);
  });

  test("where bodies cannot be streams the runtime gets the whole, and tells how far it is", async () => {
    const whole = [];
    const sendWhole = async (_, { body }, onSent) => {
      whole.push(body);
      for (const bytes of [0, 10, 30]) onSent(bytes);
      return reply(204, null);
    };
    const told = [];
    const { world, media } = mediaOf(refuse, { platform: { sendWhole } });
    const blob = new Blob([FILM]);
    await world.run(media.upload("film", blob, { onProgress: (...how) => told.push(how) }));
    expect([whole[0], told]).toEqual([blob, [0, 10, 30].map((done) => [done, 30])]);
    const error = await failureOf(world.run(media.upload("film", pieces("0"))));
    expect(error.message).toStartWith("Cannot send a stream from a browser; use a File or Blob");
  });
});

/** A node that knows parts, and breaks its answers off after so many bytes. */
function nodeWith(value, { etag = '"v1"', breaksAfter = Infinity, headers = {} } = {}) {
  return (sent) => {
    const [, first, last] = /^bytes=(\d+)-(\d*)$/.exec(sent.headers.get("Range")) ?? [];
    const ifRange = sent.headers.get("If-Range");
    const isPart = first !== undefined && (ifRange === null || ifRange === etag);
    const start = isPart ? Number(first) : 0;
    const end = isPart && last !== "" ? Math.min(Number(last) + 1, value.length) : value.length;
    if (start >= value.length && isPart)
      return problem(416, "range-not-satisfiable", "no", {
        "Content-Range": `bytes */${value.length}`,
      });
    const answer = reply(isPart ? 206 : 200, "", {
      ETag: etag,
      ...(isPart ? { "Content-Range": `bytes ${start}-${end - 1}/${value.length}` } : {}),
      ...headers,
    });
    let place = start;
    const body = new ReadableStream({
      pull(controller) {
        if (place - start >= breaksAfter) return controller.error(new Error("connection reset"));
        if (place >= end) return controller.close();
        controller.enqueue(new TextEncoder().encode(value.slice(place, Math.min(place + 4, end))));
        place += 4;
      },
    });
    return new Response(body, { status: answer.status, headers: answer.headers });
  };
}

const textOf = async (download) => new Response(download.stream).text();

describe("download()", () => {
  test("gives a stream with all that belongs to the value", async () => {
    const headers = {
      "Content-Type": "video/webm",
      "X-Meta-title": "Zoo",
      "X-Causal-Context": "c1",
      "X-Expires-At": "2027-01-01T00:00:00.000Z",
    };
    const { media } = mediaOf(nodeWith(FILM, { headers }));
    const told = [];
    const film = await media.download("film", { onProgress: (...how) => told.push(how) });
    expect(film).toMatchObject({
      key: "film",
      sizeBytes: 30,
      contentType: "video/webm",
      etag: '"v1"',
      context: "c1",
      metadata: { title: "Zoo" },
      expiresAt: "2027-01-01T00:00:00.000Z",
    });
    expect(await textOf(film)).toBe(FILM);
    expect([told[0], told.at(-1)]).toEqual([
      [4, 30],
      [30, 30],
    ]);
  });

  test.each([
    [[0, 9], "0123456789", [10, 10]],
    [[25], "56789", [5, 5]],
    [[29, 99], "9", [1, 1]],
  ])("range %p is that part", async (range, part, last) => {
    for (const node of [nodeWith(FILM), nodeWith(FILM, { breaksAfter: 4 })]) {
      const { media } = mediaOf(node);
      const told = [];
      const film = await media.download("film", { range, onProgress: (...how) => told.push(how) });
      expect([film.sizeBytes, await textOf(film)]).toEqual([30, part]);
      expect(told.at(-1)).toEqual(last);
    }
  });

  test("a range that is none is refused before anybody is asked", async () => {
    for (const range of [[-5], [5, 2], [0.5], [0, NaN], [0, Infinity], ["0"]]) {
      const { world, media } = mediaOf(nodeWith(FILM));
      expect(await failureOf(media.download("film", { range }))).toBeInstanceOf(ValueError);
      expect(world.sent).toHaveLength(0);
    }
  });

  test("goes on where it stopped, at another node, in the same version", async () => {
    const whole = nodeWith(FILM);
    const dying = nodeWith(FILM, { breaksAfter: 12 });
    const { world, media } = mediaOf((sent, count) => (count === 1 ? dying(sent) : whole(sent)));
    const film = await media.download("film");
    expect(await textOf(film)).toBe(FILM);
    const asked = world.sent.map(({ url, headers }) => [
      new URL(url).host,
      headers.get("Range"),
      headers.get("If-Range"),
    ]);
    expect(asked).toEqual([
      ["a:7001", "bytes=0-", null],
      ["b:7001", "bytes=12-29", '"v1"'],
    ]);
  });

  test("a short answer never looks whole, also where its connection ends well", async () => {
    const short = (sent) => {
      const { headers } = nodeWith(FILM)(sent);
      return new Response("012", { status: 206, headers });
    };
    const { world, media } = mediaOf((sent, count) => (count === 1 ? short : nodeWith(FILM))(sent));
    expect(await textOf(await media.download("film"))).toBe(FILM);
    expect(world.sent[1].headers.get("Range")).toBe("bytes=3-29");
  });

  test("fails rather than mix two versions", async () => {
    const dying = nodeWith(FILM, { breaksAfter: 12 });
    for (const after of [
      nodeWith(FILM.toUpperCase(), { etag: '"v2"' }),
      nodeWith("", { etag: '"v2"' }),
      () => problem(404, "key-not-found", "no"),
      () => reply(300, '{"siblings":[]}', { ETag: '"v2"' }),
    ]) {
      const { media } = mediaOf((sent, count) => (count === 1 ? dying : after)(sent));
      const error = await failureOf(textOf(await media.download("film")));
      expect(error).toMatchObject({ code: "precondition-failed", retry: "safe" });
      expect(error.message).toContain("beyond byte 12: it has been replaced meanwhile");
    }
  });

  test("waits for a node that is starting anew, and not for ever", async () => {
    const dying = nodeWith(FILM, { breaksAfter: 12 });
    const back = mediaOf((sent, count) => {
      if (count === 1) return dying(sent);
      return back.world.nowMs < 3000 ? refuse() : nodeWith(FILM)(sent);
    });
    const film = await back.media.download("film");
    expect(await back.world.run(textOf(film))).toBe(FILM);

    const gone = mediaOf((sent, count) => (count === 1 ? dying(sent) : refuse()));
    const lost = await gone.media.download("film");
    const error = await failureOf(gone.world.run(textOf(lost)));
    expect(error).toMatchObject({ code: "node-unreachable", retry: "safe" });
    expect(error.message).toStartWith("Cannot read the value beyond byte 12: ");
    expect(gone.world.nowMs).toBeWithin(10_000, 60_000);
    expect(gone.world.pendingAlarms).toBe(0);
  });

  test("a node that falls silent is left", async () => {
    const silent = (sent) => {
      const { headers } = nodeWith(FILM)(sent);
      const body = new ReadableStream({
        start: (controller) => controller.enqueue(new TextEncoder().encode("012")),
      });
      return new Response(body, { status: 206, headers });
    };
    const { world, media } = mediaOf((sent, count) =>
      (count === 1 ? silent : nodeWith(FILM))(sent),
    );
    const film = await media.download("film");
    expect(await world.run(textOf(film))).toBe(FILM);
    expect(world.nowMs).toBe(10_000);
  });

  test("a node that knows no parts sends what was there already once more", async () => {
    const old = (breaksAfter) => (sent) => {
      sent.headers.delete("Range");
      const headers = { "Content-Length": "30" };
      return nodeWith(FILM, { breaksAfter, headers })(sent);
    };
    const { media } = mediaOf((sent, count) => old(count === 1 ? 12 : Infinity)(sent));
    expect(await textOf(await media.download("film"))).toBe(FILM);
    const part = await media.download("film", { range: [5, 12] });
    expect([part.sizeBytes, await textOf(part)]).toEqual([30, "56789012"]);
  });

  test("of a value stored as gzip there is all, or an error", async () => {
    const headers = { "Content-Encoding": "gzip" };
    const { media } = mediaOf((sent, count) =>
      nodeWith(FILM, { headers, breaksAfter: count === 1 ? 12 : Infinity })(sent),
    );
    const error = await failureOf(textOf(await media.download("film")));
    expect(error.message).toContain("Cannot read the value beyond byte 12: connection reset");
    expect(await textOf(await media.download("film"))).toBe(FILM);
    const part = await failureOf(media.download("film", { range: [5] }));
    expect(part.message).toContain('stored as "gzip"');
  });

  test("nothing, an absent key, siblings and what lies outside are told apart", async () => {
    const empty = await mediaOf(nodeWith("")).media.download("film");
    expect([empty.sizeBytes, await textOf(empty)]).toEqual([undefined, ""]);
    const absent = mediaOf(() => problem(404, "key-not-found", "no"));
    expect(await absent.media.download("film")).toBeUndefined();
    const outside = mediaOf(nodeWith(FILM)).media.download("film", { range: [30] });
    expect(await failureOf(outside)).toMatchObject({ code: "range-not-satisfiable", status: 416 });
    const two = JSON.stringify({
      siblings: [
        { dot: "d1", value: "a" },
        { dot: "d2", value: "b" },
      ],
    });
    const several = mediaOf(({ url }) =>
      url.endsWith("?dot=d2") ? reply(200, "b") : reply(300, two),
    );
    const siblings = await failureOf(several.media.download("film"));
    expect(siblings).toBeInstanceOf(SiblingsError);
    const { dot } = siblings.siblings[1];
    expect(await textOf(await several.media.download("film", { dot }))).toBe("b");
  });

  test("an answer that is another part than was asked for is none", async () => {
    for (const part of [
      "bytes 3-29/30",
      "bytes 0-30/30",
      "bytes 5-2/30",
      "bytes */30",
      "",
      "all",
    ]) {
      const other = () => reply(206, FILM, { ETag: '"v1"', "Content-Range": part });
      expect(await failureOf(mediaOf(other).media.download("film"))).toMatchObject({
        code: "internal",
        message: expect.stringContaining("it is not the part that was asked for"),
      });
    }
  });

  test("ends with its signal or its reader, and lets go of the connection", async () => {
    let openCount = 0;
    const endless = () => {
      openCount++;
      const body = new ReadableStream({
        pull: (controller) => controller.enqueue(new Uint8Array(10)),
        cancel: () => void openCount--,
      });
      return new Response(body, {
        status: 206,
        headers: { "X-Node": "n1", ETag: '"v1"', "Content-Range": "bytes 0-999999/1000000" },
      });
    };
    const { media, world } = mediaOf(endless);
    const controller = new AbortController();
    const film = await media.download("film", { signal: controller.signal });
    const reader = film.stream.getReader();
    await reader.read();
    controller.abort(new Error("enough"));
    expect((await failureOf(reader.read())).message).toBe("enough");
    const other = await media.download("film");
    for await (const piece of other.stream) if (piece.length > 0) break;
    await Bun.sleep(1);
    expect([openCount, world.sent.length, world.pendingAlarms]).toEqual([0, 2, 0]);
  });
});

describe("a download that nobody reads", () => {
  const MIB = 1024 * 1024;

  /** A node with a value of so many pieces of 1 MiB, each filled with its number. */
  function transferring(pieceCount, headers = { ETag: '"v1"' }) {
    const node = { openCount: 0, headers };
    const { world, media } = mediaOf((sent) => {
      const first = Number(/\d+/.exec(sent.headers.get("Range")));
      let next = first / MIB;
      node.openCount++;
      const body = new ReadableStream({
        pull: (controller) =>
          next < pieceCount
            ? controller.enqueue(new Uint8Array(MIB).fill(next++))
            : controller.close(),
        cancel: () => void node.openCount--,
      });
      const part = `bytes ${first}-${pieceCount * MIB - 1}/${pieceCount * MIB}`;
      const all = { "X-Node": "n1", "Content-Range": part, ...node.headers };
      return new Response(body, { status: 206, headers: all });
    });
    const pass = (ms) => world.run(new Promise((ring) => world.platform.alarm(ms, ring)));
    return { world, media, node, pass };
  }
  const rangesOf = ({ sent }) => sent.map(({ headers }) => headers.get("Range"));

  test("gives its transfer back, and resumes at each later read", async () => {
    const { world, media, node, pass } = transferring(3);
    const reader = (await media.download("film")).stream.getReader();
    await pass(6000);
    expect([node.openCount, world.pendingAlarms]).toEqual([0, 0]);
    const read = async () => (await reader.read()).value?.[0];
    expect(await read()).toBe(0);
    await pass(4000);
    expect(await read()).toBe(1);
    await pass(4000);
    expect(node.openCount).toBe(1);
    await pass(2000);
    expect([node.openCount, await read(), await read()]).toEqual([0, 2, undefined]);
    expect(rangesOf(world)).toEqual(["bytes=0-", "bytes=0-3145727", "bytes=2097152-3145727"]);
    expect(world.pendingAlarms).toBe(0);
  });

  test("fails if the value has been replaced by then", async () => {
    const { media, node, pass } = transferring(2);
    const film = await media.download("film");
    await pass(6000);
    node.headers = { ETag: '"v2"' };
    expect(await failureOf(textOf(film))).toMatchObject({ code: "precondition-failed" });
  });

  test("of a compressed value is given back only before its first byte", async () => {
    const { world, media, node, pass } = transferring(2, {
      ETag: '"v1"',
      "Content-Encoding": "gzip",
    });
    const reader = (await media.download("film")).stream.getReader();
    await pass(6000);
    expect([node.openCount, (await reader.read()).value[0]]).toEqual([0, 0]);
    await pass(6000);
    expect((await reader.read()).value[0]).toBe(1);
    expect(rangesOf(world)).toEqual(["bytes=0-", "bytes=0-"]);
  });

  test("stays open if it holds no transfer, or could not resume", async () => {
    for (const { world, media, pass } of [transferring(1), transferring(2, {})]) {
      const film = await media.download("film");
      await pass(60_000);
      expect((await textOf(film)).length).toBe(film.sizeBytes);
      expect(world.sent).toHaveLength(1);
    }
  });
});

describe("a value that is too large to come among others", () => {
  const large = { large: true, size: 5_000_000, meta: { title: "Zoo" }, contentType: "video/webm" };

  test("is one of several siblings, with its size, and never looks like a deletion", async () => {
    const siblings = [
      { dot: "d1", hlc: "2", ...large },
      { dot: "d2", hlc: "1", value: '"a"' },
    ];
    const { media } = mediaOf(() => reply(300, JSON.stringify({ siblings })));
    const entry = await media.getEntry("film");
    expect(
      entry.siblings.map(({ value, sizeBytes, isDeleted }) => [value, sizeBytes, isDeleted]),
    ).toEqual([
      [undefined, 5_000_000, false],
      ["a", undefined, false],
    ]);
    const resolve = () => expect.unreachable("it would take it for deleted");
    expect(await failureOf(media.get("film", { resolve }))).toBeInstanceOf(SiblingsError);
    expect(await failureOf(media.update("film", () => "b", { resolve }))).toBeInstanceOf(
      SiblingsError,
    );
  });

  test("fails alone in a list, with all but its value", async () => {
    const keys = [
      { key: "a", siblings: 1, size: 3, value: '"a"' },
      { key: "film", siblings: 1, etag: '"v1"', ...large },
    ];
    const { media } = mediaOf(() => reply(200, JSON.stringify({ keys, cursor: "" })));
    const entries = [];
    for await (const { entry } of media.entries()) entries.push(entry);
    expect(entries[0].value).toBe("a");
    expect(entries[1]).toMatchObject({ kind: "failed", metadata: { title: "Zoo" }, etag: '"v1"' });
    expect(entries[1].error.message).toBe(
      "Cannot read the value among others: it has 5000000 bytes; use download()",
    );
  });
});
