import { setTimeout as sleep } from "node:timers/promises";
import { Hono } from "hono";
import { streamSSE } from "hono/streaming";
import type { HutchClient } from "hutch/client";
import type { Env } from "./session.ts";

export function live(hutch: HutchClient) {
  const changes = new EventTarget();
  const announce = (name: string) => void changes.dispatchEvent(new Event(name));

  async function watchCarts() {
    for (;;) {
      try {
        const watch = hutch.bucket("carts").watch({ onReady: () => announce("all") });
        for await (const { key } of watch) announce(`cart ${key}`);
      } catch (error) {
        console.log("The watch restarts in a second:", error);
      }
      await sleep(1000);
    }
  }
  void watchCarts();

  return new Hono<Env>().get("/", (c) =>
    streamSSE(c, async (stream) => {
      const send = () => void stream.writeSSE({ data: "changed" });
      const names = ["all", `cart ${c.var.id}`];
      for (const name of names) changes.addEventListener(name, send);
      send();
      while (!stream.aborted) {
        await stream.write(": keep-alive\n\n");
        await stream.sleep(5000);
      }
      for (const name of names) changes.removeEventListener(name, send);
    }),
  );
}
