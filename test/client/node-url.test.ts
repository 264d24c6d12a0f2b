import { expect, test } from "bun:test";
import { nodeUrl, shownUrl, socketOf } from "../../src/client/wire/node-url.ts";

test.each([
  ["localhost:7001", "http://localhost:7001"],
  [" 127.0.0.1:7001 ", "http://127.0.0.1:7001"],
  ["[::1]:7001", "http://[::1]:7001"],
  ["HTTP://Node1:7001", "http://node1:7001"],
  ["http://127.0.0.1:7001/", "http://127.0.0.1:7001"],
  ["http://127.0.0.1:7001/ui#/keys", "http://127.0.0.1:7001"],
  ["https://kv.example/v1/kv/demo", "https://kv.example"],
  ["https://example.org/kv", "https://example.org/kv"],
  ["https://example.org/kv/ui", "https://example.org/kv"],
])("%p is the node at %s", (typed, url) => expect(nodeUrl(typed)).toBe(url));

test.each(["", "ftp://x:1", "http://", "http://ann:secret@x:1", "a b", "redis://localhost"])(
  "%p is none",
  (typed) => expect(nodeUrl(typed)).toBeUndefined(),
);

test.each([
  ["unix:/run/hutch.sock", "/run/hutch.sock"],
  ["UNIX:///run/hutch.sock", "/run/hutch.sock"],
  ["unix:hutch.sock", "hutch.sock"],
  ["unix:./my data/v1/50%2F?.sock", "./my data/v1/50%2F?.sock"],
])("%p is the socket %p", (typed, path) => {
  const url = nodeUrl(typed)!;
  expect(url).toBe(`unix:${encodeURIComponent(path)}`);
  expect(nodeUrl(url)).toBe(url);
  expect(socketOf(url)).toEqual({ path, target: "/" });
  expect(socketOf(`${url}/v1/kv/b/a%2Fb?r=1`)).toEqual({ path, target: "/v1/kv/b/a%2Fb?r=1" });
  expect(shownUrl(url)).toBe(`unix:${path}`);
});

test("a socket needs a path, and a host may be called unix", () => {
  expect(["unix:", "unix://", "unix:50%"].filter(nodeUrl)).toEqual([]);
  expect(nodeUrl("unix:7001")).toBe("http://unix:7001");
  expect(socketOf("http://unix:7001/v1")).toBeUndefined();
  expect(shownUrl("http://a:1/b%20c")).toBe("http://a:1/b%20c");
});
