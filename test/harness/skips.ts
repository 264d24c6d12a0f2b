/** A test that cannot run on a machine is skipped, and its title says why. The runner lists these titles at its end. */
import { describe, test } from "bun:test";
import { existsSync } from "node:fs";
import { attempt } from "../../src/base/errors.ts";

/** The reason why a test cannot run here, or `undefined` if it can. */
export type WhyNot = string | undefined;

export function testUnless(whyNot: WhyNot) {
  return (title: string, body: () => void | Promise<unknown>, timeoutMs?: number): void =>
    test.skipIf(whyNot !== undefined)(withReason(title, whyNot), body, timeoutMs);
}

export function describeUnless(whyNot: WhyNot) {
  return (title: string, body: () => void): void =>
    describe.skipIf(whyNot !== undefined)(withReason(title, whyNot), body);
}

/** Names those of `programs` that are not on the path. */
export function lacking(...programs: readonly string[]): WhyNot {
  const missing = programs.filter((program) => Bun.which(program) === null);
  return missing.length === 0 ? undefined : `needs ${missing.join(", ")}`;
}

export function lackingProc(): WhyNot {
  return existsSync("/proc/self/stat") ? undefined : "needs the /proc of Linux";
}

/** Linux has all of 127.0.0.0/8, and macOS only 127.0.0.1. */
export function lackingLoopbackAddresses(): WhyNot {
  const listen = () => Bun.listen({ hostname: "127.0.0.13", port: 0, socket: { data() {} } });
  using listener = attempt(Error, listen);
  return listener === undefined ? "needs loopback addresses other than 127.0.0.1" : undefined;
}

function withReason(title: string, whyNot: WhyNot): string {
  return whyNot === undefined ? title : `${title} (skipped: ${whyNot.replaceAll("%", "%%")})`;
}
