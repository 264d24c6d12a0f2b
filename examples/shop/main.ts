import { readFile } from "node:fs/promises";
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { HutchClient } from "hutch/client";
import { start } from "hutch/dev";
import { avatar } from "./avatar.ts";
import { buckets } from "./buckets.ts";
import { cart } from "./cart.ts";
import { email } from "./email.ts";
import { openingHours } from "./flags.ts";
import { limit } from "./limit.ts";
import { live } from "./live.ts";
import { members } from "./members.ts";
import { name } from "./name.ts";
import { orders } from "./orders.ts";
import { logout, session } from "./session.ts";

const { HUTCH_URL, HUTCH_TOKEN, PORT = "3000", LIMIT = "300" } = process.env;
const urls = HUTCH_URL?.split(",") ?? [(await start({ dataDir: ".hutch/dev", buckets })).url];
const hutch = new HutchClient({ urls, token: HUTCH_TOKEN });
await hutch.ensure(buckets);

const page = await readFile(new URL("index.html", import.meta.url), "utf8");
const app = new Hono()
  .post("/logout", logout(hutch))
  .use(openingHours(hutch), limit(hutch, Number(LIMIT)))
  .route("/members", members(hutch))
  .use(session(hutch))
  .get("/", (c) => c.html(page))
  .route("/cart", cart(hutch))
  .route("/orders", orders(hutch))
  .route("/name", name(hutch))
  .route("/email", email(hutch))
  .route("/avatar", avatar(hutch))
  .route("/live", live(hutch));

// The adapter would replace `Request` and `Response` for the whole process.
const server = { hostname: "127.0.0.1", port: Number(PORT), overrideGlobalObjects: false };
serve({ ...server, fetch: app.fetch }, ({ port }) =>
  console.log(`The shop is at http://127.0.0.1:${port} and uses HUTCH_URL=${urls.join()}`),
);
