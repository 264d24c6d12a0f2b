/** The message that a node prints on standard output when it is ready, with a command to try. */
import type { Config } from "../../config.ts";
import { formatAddress } from "../../config/setting-kinds.ts";
import type { Node } from "../../node.ts";
import { urlOf } from "../console/connect.ts";
import { READY_MARK, asCalled, print, styled } from "../console/terminal.ts";

const POLL_MS_MIN = 20;
const POLL_MS_MAX = 1000;

/** A tenth of the wait so far. Frequent polls by many nodes would take the processor time that their start needs. */
export function pollPauseMs(waitedMs: number): number {
  return Math.min(POLL_MS_MAX, Math.max(POLL_MS_MIN, waitedMs / 10));
}

/**
 * A cluster member has to find its peers and catch up, which may never finish, so signals are
 * handled meanwhile.
 */
export async function announceOnceReady(
  node: Node,
  config: Config,
  dataDir: string,
  isWelcome: boolean,
): Promise<void> {
  const address = formatAddress(config.listen);
  const startMs = performance.now();
  while (!(await node.app.fetch(new Request(`http://${address}/readyz`))).ok)
    await Bun.sleep(pollPauseMs(performance.now() - startMs));
  const socket = config.socket === "" ? "" : `, also at unix:${config.socket}`;
  announce(config, `data in ${dataDir}${socket}`);
  if (isWelcome) welcome(config);
}

/** @param what additional information */
export function announce(config: Config, what: string): void {
  print(`${styled("bold", `hutch ${config.nodeId}`)}${READY_MARK}${urlOf(config)}, ${what}`);
  print(`try: ${styled("cyan", commandToTry(config))}`);
}

function welcome(config: Config): void {
  const url = urlOf(config);
  print();
  print(`  dashboard  ${styled("cyan", `${url}/ui`)}`);
  print(`  conflicts  ${styled("cyan", `${url}/ui#/conflicts`)}  (try a write conflict)`);
  print(`  for .env   ${styled("cyan", `HUTCH_URL=${url}`)}  (${asCalled("hutch env")} >> .env)`);
  print(
    `  from Redis ${styled("cyan", `UPSTASH_REDIS_REST_URL=${url}/redis/app`)}  (its code runs as it is)`,
  );
  print(
    `  more       ${styled("cyan", asCalled("hutch tour"))}, ${styled("cyan", asCalled("hutch help"))}`,
  );
  print();
  print(styled("dim", "Ctrl-C stops it; your data is kept"));
}

/** With tokens or certificates our own program is shorter to type than curl. */
function commandToTry(config: Config): string {
  if (config.authTokens === "" && config.tlsCert === "")
    return `curl -X PUT ${formatAddress(config.listen)}/v1/kv/demo/hello -d 'world'`;
  const token = config.authTokens === "" ? "" : " --token-file TOKEN-FILE";
  const ca = config.tlsCert === "" ? "" : " --ca CERTIFICATE";
  return asCalled(`hutch put demo/hello world --url ${urlOf(config)}${token}${ca}`);
}
