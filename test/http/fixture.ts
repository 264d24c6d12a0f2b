/** An application on the keys of a real node and a fake administration, and requests with few words. */
import { expect } from "bun:test";
import { type App, createApp } from "../../src/http/app.ts";
import type { AppOptions } from "../../src/http/exchange/services.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { Prng } from "../../src/base/prng.ts";
import { FakeAdmin } from "../support/fakes/fake-admin.ts";
import { TurnClock } from "../support/fakes/turn-clock.ts";
import { KvSpy } from "../support/kv-spy.ts";

export interface Fixture {
  readonly app: App;
  readonly kv: KvSpy["kv"];
  readonly spy: KvSpy;
  readonly admin: FakeAdmin;
  readonly clock: TurnClock;
  /** `method path`, for example `PUT /v1/kv/demo/a`. */
  send(
    line: string,
    body?: RequestInit["body"],
    headers?: Record<string, string>,
  ): Promise<Response>;
}

const SELF: NonNullable<AppOptions["self"]> = {
  facts: () => ({
    version: "1.0.0",
    uptimeMs: 0,
    preset: "local",
    isLoopbackOnly: true,
    clusterKeys: [],
    certificates: [],
    openFiles: null,
    lastBackupMs: 0,
    writeRefusal: "",
  }),
  settings: () => ({ preset: "local" }),
};

/** @param shared the node of many applications, which saves a start for each */
export async function fixture(options: Partial<AppOptions> = {}, shared?: KvSpy): Promise<Fixture> {
  const clock = new TurnClock();
  const spy = shared ?? (await KvSpy.start(clock));
  const { kv } = spy;
  const admin = new FakeAdmin();
  const random = new Prng(1);
  const app = createApp({ kv, admin, random, clock, logger: silentLogger, self: SELF, ...options });
  return { app, kv, spy, admin, clock, send: senderTo((request) => app.fetch(request)) };
}

export function senderTo(
  answer: (request: Request) => Response | Promise<Response>,
): Fixture["send"] {
  return async (line, body, headers) => {
    const [method = "", path = ""] = line.split(" ");
    const url = path.startsWith("http") ? path : `http://localhost:7001${path}`;
    // A text body would add a content type of its own; bytes do not.
    const bytes = typeof body === "string" ? new TextEncoder().encode(body) : body;
    return answer(new Request(url, { method, body: bytes ?? null, headers: headers ?? {} }));
  };
}

/** The problem document of a response, which must be one in form and have this status and code. */
export async function problemOf(
  response: Response,
  status: number,
  code: string,
): Promise<Record<string, unknown>> {
  const text = await response.text();
  expect(`${response.status} ${text}`).toStartWith(`${status} `);
  expect(response.headers.get("content-type")).toBe("application/problem+json");
  const problem = JSON.parse(text) as Record<string, unknown>;
  expect(problem["code"]).toBe(code);
  expect(problem["status"]).toBe(status);
  expect(problem["requestId"]).toBe(response.headers.get("x-request-id"));
  expect(response.headers.get("x-node")).toBe("n1");
  expect(text).not.toContain(".ts:");
  return problem;
}

/** Parsed JSON; tests know its shape. */
export async function jsonOf(response: Response): Promise<any> {
  expect(response.status).toBeLessThan(400);
  return JSON.parse(await response.text());
}
