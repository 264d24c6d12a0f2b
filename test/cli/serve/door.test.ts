import { expect, test } from "bun:test";
import { SYSTEMD_FILES } from "../../../src/cli/init/systemd.generated.ts";
import { Door } from "../../../src/cli/serve/door.ts";

const server = { timeout: () => undefined };

test("while the node starts, a request is refused with the document that any other refusal has", async () => {
  const answer = await new Door("n1").fetch(new Request("http://localhost/v1/kv/a/b?x=1"), server);
  expect([answer.status, answer.headers.get("retry-after")]).toEqual([503, "1"]);
  expect(await answer.json()).toEqual({
    type: "urn:hutch:problem:unavailable",
    title: "Not available",
    status: 503,
    detail: "Cannot respond yet: the node is starting",
    instance: "/v1/kv/a/b",
    code: "unavailable",
    requestId: answer.headers.get("x-request-id"),
    retry: "safe",
  });
});

test("an Upstash client finds the refusal where it looks for it", async () => {
  const answer = await new Door("n1").fetch(new Request("http://localhost/redis/a/get/k"), server);
  expect((await answer.json()).error).toStartWith("UNAVAILABLE Cannot respond yet");
});

test("it is alive, and says so", async () => {
  const answer = await new Door("n1").fetch(new Request("http://localhost/healthz"), server);
  expect([answer.status, await answer.text()]).toEqual([200, "starting\n"]);
  expect(answer.headers.get("X-Cluster")).toBe("starting");
});

test("a node that cannot reach its seeds says so, in the words that install.sh looks for", async () => {
  const door = new Door("n1");
  door.noteMissingSeeds();
  const answer = await door.fetch(new Request("http://localhost/readyz"), server);
  const [, words] = /case \$1 in \*"(.*?)"/.exec(SYSTEMD_FILES["install.sh"]!)!;
  expect([answer.status, await answer.text()]).toEqual([503, expect.stringContaining(words!)]);
});

test("a starting node tells a resuming EventSource to retry, and refuses other watches", async () => {
  const watch = (headers) =>
    new Door("n1").fetch(new Request("http://localhost/v1/watch/a", { headers }), {});
  const resuming = await watch({ Accept: "text/event-stream", "Last-Event-ID": "17" });
  expect([resuming.status, resuming.headers.get("Content-Type")]).toEqual([
    200,
    "text/event-stream",
  ]);
  expect(await resuming.text()).toEndWith("\nretry: 1000\n\n");
  expect((await watch({ "Last-Event-ID": "17" })).status).toBe(503);
});
