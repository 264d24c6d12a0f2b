/**
 * Normalises a node's address as users type it: `localhost:7001`, `HTTP://host:7001`, or a page of
 * it under `/ui` or `/v1`. A path in front of that stays: a proxy may serve the node there.
 *
 * @returns without a slash at its end; `undefined` for an invalid address, or one with a user name
 */
export function nodeUrl(text: string): string | undefined {
  const trimmed = text.trim();
  // A port alone would be taken for an IP address: 7001 is 0.0.27.89.
  if (/^\d+$/.test(trimmed)) return undefined;
  const whole = /^[a-z][a-z0-9+.-]*:\/\//i.test(trimmed) ? trimmed : `http://${trimmed}`;
  if (!URL.canParse(whole)) return undefined;
  const { protocol, host, username, password, pathname } = new URL(whole);
  if (!/^https?:$/.test(protocol) || username !== "" || password !== "") return undefined;
  return `${protocol}//${host}${pathname.replace(/\/(?:(?:ui|v1)(?:\/.*)?)?$/, "")}`;
}
