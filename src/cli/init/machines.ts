/** The machines of a deployment, as `--machines` and `--add` name them: `a=10.0.0.1,b=10.0.0.2`. */
import { isIPv4, isIPv6 } from "node:net";
import { HutchError } from "../../base/errors.ts";
import { isEverywhere, isLoopback } from "../../base/machine/this-machine.ts";

/** `seeds` and `HUTCH_URL` take this many addresses. */
export const MACHINES_MAX = 64;

export interface Machine {
  /** The node's id, and the name of its folder. */
  readonly name: string;
  /** An IP address or a host name, in canonical form and without brackets. */
  readonly host: string;
}

/** A name goes into a certificate as a host name, so it is one DNS label. */
const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const HOST_NAME_LENGTH_MAX = 253;
const RESERVED: ReadonlyMap<string, string> = new Map([
  ["operator", "the operator's folder has that name"],
  ["hutch", "the executable, which is copied beside the folder, has that name"],
  ["localhost", "the certificates of all machines have that name"],
]);

export function isMachineName(name: string): boolean {
  return LABEL.test(name) && !RESERVED.has(name);
}

function refused(machine: string, why: string): HutchError {
  return new HutchError("bad-config", `Cannot use the machine "${machine}": ${why}`);
}

/** @throws HutchError `bad-config` */
export function parseMachines(text: string): Machine[] {
  return text.split(",").map((part) => parseMachine(part.trim()));
}

function parseMachine(text: string): Machine {
  const [name = "", address, ...rest] = text.split("=").map((word) => word.trim());
  if (address === undefined || rest.length > 0)
    throw refused(text, "want NAME=ADDRESS, separated by commas, as in a=10.0.0.1,b=10.0.0.2");
  if (!LABEL.test(name))
    throw refused(text, "want a name of 1 to 63 lower-case letters, digits and inner dashes");
  if (RESERVED.has(name)) throw refused(text, `${RESERVED.get(name)}; choose another name`);
  const host = hostOf(address);
  if (host === undefined) throw refused(text, addressAdvice(address));
  if (isEverywhere(host) || /^(?:22[4-9]|2[3-5]\d)(?:\.\d+){3}$|^ff[\da-f]{2}:/.test(host))
    throw refused(text, "that is not one machine; use the address at which the others reach it");
  if (/^fe[89ab][\da-f]:|^::ffff:/.test(host))
    throw refused(text, "want an IPv6 address that is neither link-local nor IPv4-mapped");
  return { name, host };
}

export function hostOf(address: string): string | undefined {
  if (isIPv4(address)) return address;
  const bare = address.replace(/^\[(.*)\]$/, "$1");
  if (isIPv6(bare)) return URL.parse(`http://[${bare}]`)?.hostname.slice(1, -1);
  const name = address.toLowerCase();
  const isName =
    name.length <= HOST_NAME_LENGTH_MAX && name.split(".").every((label) => LABEL.test(label));
  // URLs read a name that ends in a number as an IPv4 address, so `10.0.1` would mean `10.0.0.1`.
  return isName && !/(?:^|\.)(?:\d+|0x[\da-f]*)$/.test(name) ? name : undefined;
}

function addressAdvice(address: string): string {
  if (/^(?:[^:]+|\[.*\]):\d+$/.test(address))
    return "want an address without a port; --port and --peer-port set the ports of all machines";
  return "want an IPv4 address, an IPv6 address without a zone, or a host name";
}

/** Checks that the machines can form one cluster. @throws HutchError `bad-config` */
export function checkTogether(machines: readonly Machine[]): void {
  if (machines.length > MACHINES_MAX)
    throw new HutchError(
      "bad-config",
      `Cannot use ${machines.length} machines: want at most ${MACHINES_MAX}`,
    );
  for (const [index, machine] of machines.entries())
    for (const earlier of machines.slice(0, index)) {
      const why = conflictOf(machine, earlier);
      if (why !== undefined) throw refused(showMachine(machine), why);
    }
}

function conflictOf(machine: Machine, earlier: Machine): string | undefined {
  const other = `"${showMachine(earlier)}"`;
  if (machine.name === earlier.name) return `${other} has the same name; choose another one`;
  if (machine.host === earlier.host) return `${other} has the same address; choose another one`;
  if (machine.name === earlier.host || machine.host === earlier.name)
    return `it and ${other} would have one name in both certificates; choose another name`;
  if (isLoopback(machine.host) !== isLoopback(earlier.host))
    return `it and ${other} cannot reach each other; use loopback addresses for all or for none`;
  if (isIPv6(machine.host) !== isIPv6(earlier.host))
    return `it and ${other} cannot reach each other; use IPv6 addresses for all or for none`;
  return undefined;
}

export function showMachine({ name, host }: Machine): string {
  return `${name}=${host}`;
}
