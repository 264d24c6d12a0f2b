import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import type { HutchClient } from "hutch/client";
import type { Env } from "./session.ts";

const TYPES = ["image/png", "image/jpeg", "image/webp"];

export function avatar(hutch: HutchClient) {
  return new Hono<Env>()
    .put("/", bodyLimit({ maxSize: 20 * 1024 * 1024 }), async (c) => {
      const contentType = c.req.header("Content-Type") ?? "";
      if (!TYPES.includes(contentType)) return c.text("Choose a PNG, JPEG or WebP image.", 415);
      await hutch.bucket("avatars").upload(c.var.id, await c.req.blob(), { contentType });
      return c.body(null, 204);
    })
    .get("/", async (c) => {
      const image = await hutch.bucket("avatars").download(c.var.id);
      if (image === undefined) return c.body(null, 204);
      const headers = { "Content-Type": image.contentType };
      if (c.req.method !== "HEAD") return c.body(image.stream, 200, headers);
      await image.stream.cancel(); // Hono would drop it unread
      return c.body(null, 200, headers);
    });
}
