/** The advice for rows that are plain data instead of records of hutch. They need `--key` (`keyed-rows.ts`). */

const LIKELY_KEY = /^(?:key|_?id|uuid)$/i;
/** A name that a shell, a URL and `--key` all take as it is. */
const PLAIN_NAME = /^[a-z_][\w-]{0,63}$/i;

/** @param names the fields of a row, or the columns of a table */
export function keyAdvice(names: readonly string[]): string {
  const field = names.find((name) => LIKELY_KEY.test(name)) ?? names[0] ?? "";
  const example = PLAIN_NAME.test(field) ? field : "FIELD";
  return `to store each row as JSON, name its key field, as in --key ${example} (in a request ?key=${example})`;
}
