/**
 * Films for a page, by a server of your own: it has the token, and a film outlives the node that it comes from.
 *
 *   hutch buckets set films --value-bytes-max 10GiB
 *   bun examples/films.ts             on port 3000, with nodes at 127.0.0.1:7001 to 7003 (`bun run cluster`)
 *   curl -T film.webm -H 'Content-Type: video/webm' localhost:3000/films/film.webm
 *
 * and on the page `<video controls src="/films/film.webm"></video>`. Nothing of a film is kept in memory.
 */

import { Hono } from "hono";
import { HutchClient, HutchError, RequestError } from "hutch/client";

export function filmsApp(hutch: HutchClient): Hono {
  const films = hutch.bucket("films");
  const app = new Hono();

  app.put("/films/:name", async (c) => {
    const { body } = c.req.raw;
    if (body === null) return c.text("want a film\n", 400);
    const contentType = c.req.header("content-type");
    await films.upload(c.req.param("name"), body, { contentType });
    return c.body(null, 204);
  });

  app.get("/films/:name", async (c) => {
    const part = /^bytes=(\d+)-(\d*)$/.exec(c.req.header("range") ?? "");
    const first = Number(part?.[1]);
    const last = part?.[2] ? Number(part[2]) : undefined;
    const range = part === null ? undefined : ([first, last] as const);
    const film = await films.download(c.req.param("name"), { range });
    if (film === undefined) return c.notFound();
    const { stream, sizeBytes = 0, contentType, etag } = film;
    const headers = {
      "Accept-Ranges": "bytes",
      // Another film may have this name tomorrow.
      "Cache-Control": "no-store",
      "Content-Type": contentType,
      ETag: etag,
    };
    // Hono drops the body of a HEAD unread, which would hold one of the node's transfers.
    if (c.req.method === "HEAD") await stream.cancel();
    const body = c.req.method === "HEAD" ? null : stream;
    if (part === null) return new Response(body, { headers });
    const end = Math.min(last ?? Infinity, sizeBytes - 1);
    const place = { "Content-Range": `bytes ${first}-${end}/${sizeBytes}` };
    return new Response(body, { status: 206, headers: { ...headers, ...place } });
  });

  app.onError((error) => {
    if (!(error instanceof HutchError)) throw error;
    const status = error instanceof RequestError && error.status >= 400 ? error.status : 503;
    return Response.json({ error: error.code }, { status });
  });
  return app;
}

if (import.meta.main) {
  const urls = (process.env["HUTCH_URL"] ?? "http://127.0.0.1:7001,http://127.0.0.1:7002").split(
    ",",
  );
  const token = process.env["HUTCH_TOKEN"];
  const app = filmsApp(new HutchClient({ urls, token }));
  // A viewer who pauses a film takes nothing for a while.
  Bun.serve({ port: 3000, idleTimeout: 120, maxRequestBodySize: Infinity, fetch: app.fetch });
}
