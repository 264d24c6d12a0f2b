/** Runs the tests of a node's client port once more, with a sidecar in the same process before that port. */
import { describe, test } from "bun:test";
import {
  type HttpServer,
  type HttpServerOptions,
  startHttpServer,
} from "../../src/bun/socket/http-server.ts";
import { sidecarPlatform } from "../../src/cli/sidecar/run-sidecar.ts";
import { DEFAULT_HTTP_LIMITS, type HttpLimits } from "../../src/http/request/limits.ts";
import { Sidecar } from "../../src/sidecar/sidecar.ts";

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
  const sidecar = new Sidecar({
    urls,
    ringToken: () => "",
    hosts: [],
    origins: [],
    slowRequestMs: 0,
    limits: { ...DEFAULT_HTTP_LIMITS, ...limits },
    platform: sidecarPlatform(urls, "", logger),
    logger,
  });
  const front = startHttpServer({ ...options, app: { fetch: sidecar.answer.bind(sidecar) } });
  const stop = async (graceMs?: number): Promise<void> => {
    sidecar.stop();
    await Promise.all([front.stop(graceMs), node.stop(graceMs)]);
  };
  return { port: front.port, stop };
}
