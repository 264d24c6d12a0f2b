/** Runs the tests of a node's REST API once more, through a sidecar in the same process. */
import { describe, test } from "bun:test";
import {
  type HttpServer,
  type HttpServerOptions,
  startHttpServer,
} from "../../src/bun/socket/http-server.ts";
import { sidecarPlatform } from "../../src/cli/sidecar/run-sidecar.ts";
import type { Send } from "../../src/client/wire/wire.ts";
import { DEFAULT_HTTP_LIMITS, type HttpLimits } from "../../src/http/request/limits.ts";
import { type Logger, silentLogger } from "../../src/ports/logger.ts";
import { Sidecar } from "../../src/sidecar/sidecar.ts";
import { type Fixture, senderTo } from "../http/fixture.ts";
import { platformOn } from "../support/fakes/clock-platform.ts";
import { TurnClock } from "../support/fakes/turn-clock.ts";
import { thresholdFactorIn } from "../../src/cli/console/threshold-factor.ts";

export type Front = Pick<HttpServer, "port" | "stop">;

type Declare = (title: string, body: () => unknown) => void;

/** The tests that the second copy of a file has declared, by the file's path and their title. */
const twins = new Map<string, () => unknown>();

/**
 * Loads a second copy of a test file, with a state of its own, whose server is behind a sidecar. Each test then runs
 * beside its twin, so the two share their waits.
 */
export async function withTwins(file: ImportMeta) {
  const isSidecar = file.url.endsWith("?sidecar");
  // The query makes it a module of its own.
  if (!isSidecar) await import(`${file.path}?sidecar`);
  const declareTwin: Declare = (title, body) => void twins.set(`${file.path} ${title}`, body);
  const declareBoth: Declare = (title, body) =>
    test(title, async () => {
      const bodies = [body, twins.get(`${file.path} ${title}`)!];
      const [own, twin] = await Promise.allSettled(bodies.map(async (run) => run()));
      if (own!.status === "rejected") throw own!.reason;
      if (twin!.status === "rejected")
        throw new Error("through a sidecar", { cause: twin!.reason });
    });
  const group: Declare = isSidecar ? (_, body) => void body() : describe;
  const startServer: typeof startBehindSidecar = isSidecar ? startBehindSidecar : startHttpServer;
  return { isSidecar, startServer, describe: group, test: isSidecar ? declareTwin : declareBoth };
}

/** Starts a node's server, and a sidecar with the same idle timeout and limits. The port is that of the sidecar. */
export function startBehindSidecar(
  options: HttpServerOptions,
  limits: Partial<HttpLimits> = {},
): Front {
  const { logger } = options;
  const node = startHttpServer(options);
  const urls = [`http://127.0.0.1:${node.port}`];
  const sidecar = sidecarOf(urls, logger, limits);
  const front = startHttpServer({ ...options, app: { fetch: sidecar.answer.bind(sidecar) } });
  const stop = async (graceMs?: number): Promise<void> => {
    sidecar.stop();
    await Promise.all([front.stop(graceMs), node.stop(graceMs)]);
  };
  return { port: front.port, stop };
}

/** Returns the fixture with a `send` that passes through a sidecar, without any socket. Its time stands. */
function behindSidecar(fixture: Fixture): Fixture {
  const send: Send = async (url, request) => {
    const response = await fixture.app.fetch(new Request(url, request));
    // The sidecar then has no time for a retry, and passes on a refusal at once.
    if (response.headers.has("Retry-After")) response.headers.set("Retry-After", "60");
    return response;
  };
  const sidecar = sidecarOf(["http://localhost:7001"], silentLogger, {}, send);
  const answer = async (request: Request): Promise<Response> => {
    // A sidecar takes only a body that the head announces.
    if (request.body) request.headers.set("Transfer-Encoding", "chunked");
    return sidecar.answer(request);
  };
  return { ...fixture, send: senderTo(answer) };
}

/** For `describe.each`. */
export const WAYS: [way: string, reached: (fixture: Fixture) => Fixture][] = [
  ["at a node", (fixture) => fixture],
  ["through a sidecar", behindSidecar],
];

function sidecarOf(
  urls: string[],
  logger: Logger,
  limits: Partial<HttpLimits>,
  send?: Send,
): Sidecar {
  return new Sidecar({
    urls,
    ringToken: () => "",
    hosts: [],
    origins: [],
    slowRequestMs: 0,
    thresholdFactor: thresholdFactorIn(process.env),
    limits: { ...DEFAULT_HTTP_LIMITS, ...limits },
    platform: {
      ...sidecarPlatform(urls, "", logger),
      ...(send && { send, sendEncoded: send, preventResend: undefined, descriptorsMax: Infinity }),
      ...(send && platformOn(new TurnClock())),
    },
    logger,
  });
}
