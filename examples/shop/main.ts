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
import { name } from "./name.ts";
import { session } from "./session.ts";

const { HUTCH_URL, HUTCH_TOKEN, PORT = "3000" } = process.env;
const urls = HUTCH_URL?.split(",") ?? [(await start({ dataDir: ".hutch/dev", buckets })).url];
const hutch = new HutchClient({ urls, token: HUTCH_TOKEN });
await hutch.ensure(buckets);

const page = await Bun.file(new URL("index.html", import.meta.url)).text();
const app = new Hono()
  .use(openingHours(hutch), limit(hutch, 300), session(hutch))
  .get("/", (c) => c.html(page))
  .route("/cart", cart(hutch))
  .route("/name", name(hutch))
  .route("/email", email(hutch))
  .route("/avatar", avatar(hutch))
  .route("/live", live(hutch));

const server = Bun.serve({ hostname: "127.0.0.1", port: PORT, fetch: app.fetch });
console.log(`The shop is at ${server.url} and uses HUTCH_URL=${urls.join()}`);
