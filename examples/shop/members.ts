import { Hono } from "hono";
import { html } from "hono/html";
import { type HutchClient, text } from "hutch/client";

export function members(hutch: HutchClient) {
  const pages = () => hutch.bucket("pages", { codec: text() });
  async function render() {
    const { keys } = await hutch.bucket("names").list({ limit: 100 });
    return String(
      await html`<h1>Members</h1>
        ${keys.map(({ key }) => html`<p>${key}</p>`)}`,
    );
  }
  return new Hono().get("/", async (c) => c.html(await pages().getOrSet("/members", render)));
}
