/**
 * `host:port` of peers: numeric, `localhost`, or a name (`peer-names.ts`). No datagram waits for a resolver; a new
 * connection does, but only briefly if the name has had an address.
 */
import { isIP } from "node:net";
import { messageOf } from "../../base/errors.ts";
import { numericHost } from "../../base/machine/this-machine.ts";
import type { PeerAddress } from "../../ports/transport.ts";
import { isHostName, PeerNames, type Resolve } from "./peer-names.ts";

/** After this wait for the resolver, a connection takes the last address. A later answer serves the next attempt. */
const ANSWER_WAIT_MS = 200;

export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/** The host is numeric, or a name for a resolver. Undefined for an invalid address. */
export function parsePeerAddress(address: PeerAddress): HostAndPort | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(address);
  const port = Number(match?.[3]);
  if (match === null || port < 1 || port > 65_535) return undefined;
  const [, inBrackets, plain = ""] = match;
  const host = inBrackets ?? numericHost(plain);
  const isHost = inBrackets === undefined ? isIP(host) === 4 || isHostName(host) : isIP(host) === 6;
  return isHost ? { host, port } : undefined;
}

export function formatPeerAddress(host: string, port: number): PeerAddress {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

export class PeerAddresses {
  private readonly names: PeerNames;

  constructor(resolve?: Resolve) {
    this.names = new PeerNames(resolve);
  }

  /** Returns at once; `undefined` for an invalid address, and for a name that is not resolved yet. */
  parse(address: PeerAddress): HostAndPort | undefined {
    const target = parsePeerAddress(address);
    if (target === undefined || isIP(target.host) !== 0) return target;
    const host = this.names.known(target.host);
    return host === undefined ? undefined : { host, port: target.port };
  }

  /**
   * Returns all its IP addresses, at least one. Queries the resolver if necessary; rejects within
   * `timeoutMs`, with the reason.
   */
  async find(address: PeerAddress, timeoutMs: number): Promise<readonly HostAndPort[]> {
    const target = parsePeerAddress(address);
    if (target === undefined)
      throw new Error(`Cannot connect to "${address}": neither a numeric address nor a name`);
    if (isIP(target.host) !== 0) return [target];
    try {
      const hosts = await this.hostsOf(target.host, timeoutMs);
      return hosts.map((host) => ({ host, port: target.port }));
    } catch (thrown) {
      throw new Error(`Cannot connect to "${address}": ${messageOf(thrown)}`, { cause: thrown });
    }
  }

  private async hostsOf(name: string, timeoutMs: number): Promise<readonly string[]> {
    const last = this.names.last(name);
    if (last.length === 0) return within(this.names.find(name), timeoutMs);
    try {
      return await within(this.names.find(name), Math.min(timeoutMs, ANSWER_WAIT_MS));
    } catch (thrown) {
      // This is an answer: the name is gone, and its address may be another machine's by now.
      if ((thrown as { readonly code?: string }).code === "ENOTFOUND") throw thrown;
      return last;
    }
  }
}

async function within<Value>(promise: Promise<Value>, timeoutMs: number): Promise<Value> {
  const late = Promise.withResolvers<never>();
  const refuse = (): void => late.reject(new Error(`no name server within ${timeoutMs} ms`));
  const timer = setTimeout(refuse, timeoutMs);
  try {
    return await Promise.race([promise, late.promise]);
  } finally {
    clearTimeout(timer);
  }
}
