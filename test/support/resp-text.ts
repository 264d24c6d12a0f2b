/** Commands and replies of RESP as texts of bytes, for the clients of tests. */
export type Parsed = null | number | string | Error | Parsed[];
/** The words of a text are separated by spaces. */
export type Command = string | readonly string[];

export function encoded(command: Command): string {
  const words = typeof command === "string" ? command.split(" ") : command;
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
}

/** The reply at `start`, and its end; `undefined` where it is not complete. */
export function parse(text: string, start = 0): [Parsed, number] | undefined {
  const lineEnd = text.indexOf("\r\n", start);
  if (lineEnd < 0) return undefined;
  const [type, line] = [text[start]!, text.slice(start + 1, lineEnd)];
  let end = lineEnd + 2;
  if (type === "+") return [line, end];
  if (type === "-") return [new Error(line), end];
  if (type === ":" || type === ",") return [Number(line), end];
  const count = Number(line);
  if (type === "_" || count < 0) return [null, end];
  if (type === "$")
    return end + count + 2 > text.length
      ? undefined
      : [text.slice(end, end + count), end + count + 2];
  const items: Parsed[] = [];
  while (items.length < (type === "%" ? 2 * count : count)) {
    const item = parse(text, end);
    if (item === undefined) return undefined;
    items.push(item[0]);
    end = item[1];
  }
  return [items, end];
}
