/** `hutch sidecar`: one sidecar in the foreground, from its options to its exit code. It loads no module of a node. */
import { resolve } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { isEverywhere, numericHost, travelsReadable } from "../../base/machine/this-machine.ts";
import { createBunLogger } from "../../bun/logger/logger.ts";
import { openFilesLimit } from "../../bun/meters/open-files-limit.ts";
import {
  type HttpServer,
  type HttpServerOptions,
  startHttpServer,
} from "../../bun/socket/http-server.ts";
import { withSockets } from "../../client/platform/node-send.ts";
import { runtimeOf } from "../../client/platform/runtime.ts";
import { trustingSend } from "../../client/platform/trust.ts";
import { webPlatform } from "../../client/platform/web-platform.ts";
import { shownUrl, socketOf } from "../../client/wire/node-url.ts";
import type { Send } from "../../client/wire/wire.ts";
import { SETTINGS } from "../../config.ts";
import { type Address, formatAddress } from "../../config/setting-kinds.ts";
import type { Logger } from "../../ports/logger.ts";
import type { SidecarPlatform } from "../../sidecar/nodes.ts";
import { Sidecar } from "../../sidecar/sidecar.ts";
import { urlOf, urlsFrom } from "../console/connect.ts";
import { authoritiesFile, authoritiesFrom, tokenFrom } from "../console/credentials.ts";
import { EXIT, exitCodeOf } from "../console/exit-codes.ts";
import type { Options } from "../console/option-values.ts";
import { ownVariable } from "../console/setting-options.ts";
import { READY_MARK, TypingMistake, print, styled } from "../console/terminal.ts";
import { thresholdFactorIn } from "../console/threshold-factor.ts";
import { ClientPort } from "../serve/client-port.ts";
import { Ending } from "../serve/ending.ts";
import { type SidecarSettings, sidecarSettings } from "./sidecar-settings.ts";
import { DrainingApp, checkTakeOver } from "./take-over.ts";

export async function runSidecar(options: Options): Promise<void> {
  const settings = sidecarSettings(options);
  const { listen, socket, logLevel: level, logFormat: format } = settings;
  const urls = nodeUrls(options, settings);
  const logger = createBunLogger({ level, format });
  // Both report an unusable file now, and not with the first request.
  authoritiesFrom(options);
  const hasToken = tokenFrom(options) !== "";
  if (hasToken && urls.some(travelsReadable)) logger.warn("tokens_unencrypted");
  const platform = sidecarPlatform(urls, authoritiesFile(options), logger);
  const sidecar = new Sidecar({
    urls,
    ringToken: () => tokenFrom(options),
    hosts: [listen.host, ...listOf(settings.hostNames)],
    origins: listOf(settings.allowedOrigins),
    slowRequestMs: settings.slowRequestMs,
    thresholdFactor: thresholdFactorIn(process.env),
    platform,
    logger,
  });
  if (settings.sharePort) await checkTakeOver(sidecar, platform, urlOf({ listen, tlsCert: "" }));
  const ending = new Ending();
  process.on("SIGHUP", () => ending.onHangUp());
  const app = new DrainingApp(sidecar);
  const [server, metrics] = await openPorts(sidecar, app, settings, logger);
  sidecar.start();
  const url = urlOf({ listen: { host: listen.host, port: server.port }, tlsCert: "" });
  const also = socket === "" ? "" : `, also at unix:${socket}`;
  print(`${styled("bold", "hutch sidecar")}${READY_MARK}${url}, for ${urls.map(shownUrl)}${also}`);
  const failure = await ending.reason;
  if (failure === undefined) logger.info("sidecar_stopping");
  else logger.error("sidecar_failed", { code: failure.code, reason: failure.message });
  const graceMs = failure === undefined ? settings.shutdownTimeoutMs : 0;
  if (settings.sharePort) await app.drain(graceMs);
  sidecar.stop();
  await Promise.all([server.stop(graceMs), metrics?.stop(graceMs)]);
  process.exit(failure === undefined ? EXIT.ok : exitCodeOf(failure));
}

/** Returns the server of the application, and that of the metrics. If it throws, none is left open. */
async function openPorts(
  sidecar: Sidecar,
  app: DrainingApp,
  settings: SidecarSettings,
  logger: Logger,
): Promise<[ClientPort, HttpServer | undefined]> {
  const { listen, metricsListen, http2, sharePort: isShared } = settings;
  const at = ({ host: hostname, port }: Address) => ({ hostname, port, logger, isShared });
  const idleTimeout = SETTINGS.idleTimeoutMs.default / 1000;
  // An error of the metrics must come before the first connection of a caller is taken.
  const metrics = metricsListen && openMetrics(sidecar, at(metricsListen));
  let server: ClientPort | undefined;
  try {
    server = new ClientPort({ ...at(listen), app, idleTimeout, http2, isStopHeld: true });
    await server.takeSocket(settings);
    return [server, metrics];
  } catch (thrown) {
    await Promise.all([server?.stop(0), metrics?.stop(0)]);
    throw thrown;
  }
}

function openMetrics(sidecar: Sidecar, options: Omit<HttpServerOptions, "app">): HttpServer {
  try {
    return startHttpServer({ ...options, app: { fetch: sidecar.answerScrape.bind(sidecar) } });
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    throw new TypingMistake(thrown.message, "another address with --metrics-listen", thrown.code);
  }
}

/** @param ca the file of the only authorities to trust; "" for those of the system */
export function sidecarPlatform(
  urls: readonly string[],
  ca: string,
  logger: Logger,
): SidecarPlatform {
  const has = (protocol: string): boolean => urls.some((url) => url.startsWith(protocol));
  const trusting = (has("https:") && ca !== "" && trustingSend(ca)) || webPlatform.send;
  // A proxy of the environment would see the callers' tokens. Bun's own timeout would end a long request.
  const direct: Send = (url, request) =>
    trusting(url, Object.assign(request, { proxy: false, timeout: false }));
  const send: Send = has("unix:") ? withSockets(runtimeOf()!, direct) : direct; // this is Bun
  return {
    ...webPlatform,
    send,
    sendEncoded: (url, request) => send(url, Object.assign(request, { decompress: false })),
    fetchLimit: undefined,
    descriptorsMax: openFilesLimit(),
    newIdempotencyKey: () => crypto.randomUUID(),
    warn: (reason) => logger.warn("different_clusters", { reason }),
  };
}

/** A command's default is the local node, whose address the sidecar takes itself. */
function nodeUrls(options: Options, settings: SidecarSettings): string[] {
  if (!(options["url"] ?? ownVariable("HUTCH_URL")))
    throw new HutchError("usage", "Cannot start without nodes: name at least one with --url");
  const urls = urlsFrom(options);
  const own = urls.find((url) => isOwn(url, settings));
  if (own === undefined) return urls;
  throw new HutchError(
    "bad-config",
    `Cannot use ${shownUrl(own)} as a node: the sidecar itself listens there; name the nodes with --url, ` +
      `or choose another --listen than ${formatAddress(settings.listen)}`,
  );
}

function isOwn(url: string, { listen, socket }: SidecarSettings): boolean {
  const path = socketOf(url)?.path;
  if (path !== undefined) return socket !== "" && resolve(path) === resolve(socket);
  const { hostname, port, protocol } = new URL(url);
  if (Number(port || (protocol === "http:" ? 80 : 443)) !== listen.port) return false;
  const host = numericHost(hostname.replaceAll(/[[\]]/g, ""));
  const isLocal = ["127.0.0.1", "::1"].includes(host) || isEverywhere(host);
  return host === numericHost(listen.host) || (isLocal && isEverywhere(listen.host));
}

function listOf(text: string): string[] {
  return text.split(",").filter((item) => item !== "");
}
