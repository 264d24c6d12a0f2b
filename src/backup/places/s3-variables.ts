/** Reads the environment variables of object storage. An empty variable counts as unset. */
import { HutchError } from "../../base/errors.ts";

export type Variables = Readonly<Record<string, string | undefined>>;

export interface Endpoint {
  /** The variable that has chosen the address. */
  readonly variable: string;
  readonly url: URL;
}

export function firstOf(variables: Variables, ...names: readonly string[]): string | undefined {
  return names.map((name) => variables[name]?.trim()).find((value) => value);
}

/** The first of the variables that is set. @throws HutchError `bad-config` if it is no URL */
export function urlIn(variables: Variables, ...names: readonly string[]): Endpoint | undefined {
  for (const variable of names) {
    const text = firstOf(variables, variable);
    if (text === undefined) continue;
    if (/^https?:\/\//i.test(text) && URL.canParse(text)) return { variable, url: new URL(text) };
    throw badVariable(variable, text, "want a URL that begins with https:// or http://");
  }
  return undefined;
}

/** Leaves out a password that the URL may have. */
export function shownEndpoint({ url }: Endpoint): string {
  return url.origin + url.pathname.replace(/\/$/, "");
}

export function awsOrigin(service: "s3" | "sts", region: string): string {
  return `https://${service}.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
}

export function badVariable(name: string, value: string, why: string): HutchError {
  return new HutchError("bad-config", `Cannot use ${name} "${value}": ${why}`);
}
