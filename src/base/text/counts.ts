/** Counts in messages. */

/** `12,345,678`. */
export function countText(count: number): string {
  const [whole = "", ...fraction] = String(Math.round(count * 1000) / 1000).split(".");
  return [whole.replace(/\B(?=(?:\d{3})+$)/g, ","), ...fraction].join(".");
}

/** `1 copy`, `3 copies`. */
export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${countText(count)} ${count === 1 ? noun : plural}`;
}
