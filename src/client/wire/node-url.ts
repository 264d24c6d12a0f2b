/** The addresses of nodes: a URL, or `unix:` and the path of a socket. */

/**
 * Normalises a node's address as users type it: `localhost:7001`, `HTTP://host:7001`, or a page of
 * it under `/ui` or `/v1`. A path in front of that stays: a proxy may serve the node there.
 * The path of a socket is percent-encoded, so that a request's path can follow it: `unix:%2Frun%2Fhutch.sock`.
 *
 * @returns without a slash at its end; `undefined` for an invalid address, or one with a user name
 */
export function nodeUrl(text: string): string | undefined {
  const trimmed = text.trim();
  // A port alone would be taken for an IP address: 7001 is 0.0.27.89.
  if (/^\d+$/.test(trimmed)) return undefined;
  // `unix:7001` is a port of the host "unix". `unix:///run/a.sock` is the spelling of Docker.
  const socket = /^unix:(?!\d+(?:\/|$))(?:\/\/)?(.*)$/is.exec(trimmed)?.[1];
  if (socket !== undefined) return socketUrl(socket);
  const whole = /^[a-z][a-z0-9+.-]*:\/\//i.test(trimmed) ? trimmed : `http://${trimmed}`;
  if (!URL.canParse(whole)) return undefined;
  const { protocol, host, username, password, pathname } = new URL(whole);
  if (!/^https?:$/.test(protocol) || username !== "" || password !== "") return undefined;
  return `${protocol}//${host}${pathname.replace(/\/(?:(?:ui|v1)(?:\/.*)?)?$/, "")}`;
}

/** Splits a result of `nodeUrl`, with or without a request's path after it. Returns `undefined` for TCP. */
export function socketOf(url: string): { path: string; target: string } | undefined {
  const [, path, target] = /^unix:([^/]*)(.*)$/s.exec(url) ?? [];
  return path ? { path: decodeURIComponent(path), target: target || "/" } : undefined;
}

/** Returns an address as users type it, for messages. */
export function shownUrl(url: string): string {
  return url.replace(/^unix:[^/]*/, decodeURIComponent);
}

function socketUrl(path: string): string | undefined {
  if (path === "") return undefined;
  try {
    // A path without a slash may be a result of `nodeUrl`. A percent sign in a name is literal after `./`.
    return `unix:${encodeURIComponent(path.includes("/") ? path : decodeURIComponent(path))}`;
  } catch {
    return undefined; // The text has an invalid escape or half of a surrogate pair.
  }
}
