import { expect, test } from "bun:test";
import { isLoopback, pastProxy } from "../../../src/base/machine/this-machine.ts";

test("only what this machine alone reaches is loopback", () => {
  expect(
    ["localhost", "LOCALHOST", "n1.localhost", "::1", "[::1]", "127.3.2.1"].filter(
      (host) => !isLoopback(host),
    ),
  ).toEqual([]);
  expect(
    ["0.0.0.0", "128.0.0.1", "localhost.example", "127.0.0.1.example", "", "::"].filter(isLoopback),
  ).toEqual([]);
});

test("this machine is asked past the proxy of the environment, everybody else through it", () => {
  for (const url of [
    "http://127.0.0.1:7001/x",
    "https://localhost/",
    "http://0.0.0.0:1",
    "http://[::1]:7001/v1?a=b",
  ])
    expect(pastProxy(url)).toEqual({ proxy: false });
  for (const url of [
    "http://10.0.0.1:7001/127.0.0.1",
    "https://localhost.example",
    "http://x@127.0.0.1/",
  ])
    expect(pastProxy(url)).toEqual({});
});
