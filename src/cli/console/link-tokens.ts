/**
 * The file of `link-tokens`: the tokens that this cluster presents to other clusters, a line for
 * each of their hosts.
 */
import { HutchError } from "../../base/errors.ts";
import type { HostTokens } from "../../bun/outbound.ts";
import { parseSecretFile, refusePipes } from "./key-file.ts";

const LINE = /^(?<host>[^\s/@#]+)\s+(?<token>[!-~]+)$/;

/**
 * `us.example:7001 TOKEN`, where `hutch token create --role link` there has made the token. Lines
 * that begin with # are comments.
 *
 * @throws HutchError `bad-config`, never with a token
 */
export function parseLinkTokens(text: string): HostTokens {
  const tokens = new Map<string, string>();
  for (const [at, line] of text.split(/\r?\n/).entries()) {
    if (line.trim() === "" || line.startsWith("#")) continue;
    const { host, token } = LINE.exec(line.trim())?.groups ?? {};
    if (host === undefined || token === undefined)
      throw new HutchError("bad-config", `Cannot use line ${at + 1}: want HOST:PORT and a token`);
    tokens.set(host.toLowerCase(), token);
  }
  return tokens;
}

/** @throws HutchError `bad-config` */
export function readLinkTokens(path: string): HostTokens {
  refusePipes(path);
  return parseSecretFile(path, parseLinkTokens);
}
