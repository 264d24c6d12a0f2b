/**
 * A test that cannot run on a machine is skipped, and its title says why. No other file may skip a test. The runner
 * lists these titles at its end, and in CI fails those whose reason is not in `excuses.ts`.
 */
import { describe, test } from "bun:test";
import { existsSync } from "node:fs";
import { attempt } from "../../src/base/errors.ts";

export { lacking } from "./prerequisites.ts";

/** The reason why a test cannot run here, or `undefined` if it can. */
export type WhyNot = string | undefined;

/** @param declare such as `test.concurrent` */
export function testUnless(whyNot: WhyNot, declare: typeof test = test) {
  return (title: string, body: () => void | Promise<unknown>, timeoutMs?: number): void =>
    declare.skipIf(whyNot !== undefined)(withReason(title, whyNot), body, timeoutMs);
}

export function describeUnless(whyNot: WhyNot) {
  return (title: string, body: () => void): void =>
    describe.skipIf(whyNot !== undefined)(withReason(title, whyNot), body);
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
