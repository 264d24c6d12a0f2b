/** Questions about a value of unknown type, as JavaScript callers may pass one. */

/** The name of a built-in class, also from another realm; "Object" for the application's own. */
export function classOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

/** Whether `String` would give nothing of the value. A number, a `Date` or an id object has a text of its own. */
export function lacksText(value: unknown): boolean {
  return typeof value !== "string" && (!value?.toString || String(value).includes("[object "));
}
