/** `hutch env`: the variables by which programs find the node, ready for `>> .env`; never a token. */
import { fstatSync } from "node:fs";
import { resolve } from "node:path";
import { socketOf } from "../../client/wire/node-url.ts";
import { messageOf } from "../../base/errors.ts";
import { urlsFrom } from "../console/connect.ts";
import { warnOfOtherClusters } from "../console/same-cluster.ts";
import { note, print, visible } from "../console/terminal.ts";
import { requireHealth } from "./health.ts";
import { ownVariable } from "../console/setting-options.ts";
import type { Options } from "../console/option-values.ts";

/** Detects `>> .env` on a file that is not empty. */
function isAppended(): boolean {
  const output = fstatSync(process.stdout.fd);
  return output.isFile() && output.size > 0;
}

/** Clients fail over between the addresses, so one node that responds is enough. The others get a warning. */
async function requireOneHealthy(options: Options): Promise<void> {
  const checks = await Promise.allSettled(
    urlsFrom(options).map((url) => requireHealth({ ...options, url }, "/healthz")),
  );
  const errors = checks.flatMap((check) => (check.status === "rejected" ? [check.reason] : []));
  const isNoneHealthy = errors.length === checks.length;
  for (const error of errors.slice(isNoneHealthy ? 1 : 0))
    note(`hutch: warning: ${visible(messageOf(error))}`);
  if (isNoneHealthy) throw errors[0];
}

/** The program that reads the address may run in another directory. */
function fromAnywhere(url: string): string {
  const socket = socketOf(url);
  return socket === undefined ? url : `unix:${resolve(socket.path)}`;
}

export async function printEnvironment(options: Options): Promise<void> {
  // An unreachable address in the file would be noticed much later.
  await Promise.all([requireOneHealthy(options), warnOfOtherClusters(urlsFrom(options), options)]);
  // The last line of a file that people wrote may have no line end.
  if (isAppended()) print();
  print(`HUTCH_URL=${urlsFrom(options).map(fromAnywhere).join(",")}`);
  const ca = options["ca"] ?? ownVariable("HUTCH_CA");
  if (typeof ca === "string" && ca !== "") print(`HUTCH_CA=${ca}`);
  const { tokenFile } = options;
  if (typeof tokenFile === "string")
    note(`hutch: programs need HUTCH_TOKEN as well; it is in ${tokenFile}`);
}
