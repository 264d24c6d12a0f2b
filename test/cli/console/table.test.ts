import { describe, expect, test } from "bun:test";
import { bar, cutTo, shareBar, tableLines } from "../../../src/cli/console/table.ts";

const COLUMNS = [
  { title: "node", cell: ({ id }) => id },
  { title: "address", widthMin: 6, cell: ({ address }) => address },
  { title: "phi", align: "right", dropRank: 1, cell: ({ phi }) => phi.toFixed(1) },
  { title: "keys", align: "right", dropRank: 2, cell: ({ keys }) => keys },
] as const;
const ROWS = [
  { id: "n1", address: "127.0.0.1:7001", phi: 0.1, keys: 12 },
  { id: "n10", address: "127.0.0.1:7010", phi: 10, keys: 1200 },
];

describe("tableLines()", () => {
  test("lines columns up, numbers to the right", () => {
    expect(tableLines(COLUMNS, ROWS, 80)).toEqual([
      "node  address          phi   keys",
      "n1    127.0.0.1:7001   0.1     12",
      "n10   127.0.0.1:7010  10.0  1,200",
    ]);
  });

  test("gives up columns by rank, then cuts the longest cells, and never those that are all needed", () => {
    expect(tableLines(COLUMNS, ROWS, 32)[0]).toBe("node  address          phi");
    expect(tableLines(COLUMNS, ROWS, 20)).toEqual([
      "node  address",
      "n1    127.0.0.1:7001",
      "n10   127.0.0.1:7010",
    ]);
    expect(tableLines(COLUMNS, ROWS, 14)[1]).toBe("n1    127.0.0…");
    expect(tableLines(COLUMNS, ROWS, 1)[1]).toBe("n1    127.0…");
  });

  test("no line is wider than the terminal while there is something to give up", () => {
    for (let width = 12; width < 60; width++)
      for (const line of tableLines(COLUMNS, ROWS, width))
        expect(Bun.stringWidth(line)).toBeLessThanOrEqual(width);
  });

  test("counts places, not characters, and obeys no control character", () => {
    const lines = tableLines(
      ["a", "b"].map((title) => ({ title, cell: (row) => row[title] })),
      [{ a: "東京", b: "x\u001b[2J" }],
      80,
    );
    expect(lines).toEqual(["a     b", "東京  x\\u001b[2J"]);
    expect(tableLines([{ title: "a", cell: String }], [], 80)).toEqual(["a"]);
  });
});

describe("figures", () => {
  test("a bar has an eighth of a place as its smallest part, and the same length for all shares", () => {
    expect([bar(0, 4), bar(1 / 32, 4), bar(0.5, 4), bar(1, 4), bar(7, 4)]).toEqual([
      "    ",
      "▏   ",
      "██  ",
      "████",
      "████",
    ]);
    expect(shareBar(1 / 3, 3)).toBe("█    33.3 %");
    expect(shareBar(1, 3)).toBe("███ 100.0 %");
  });

  test("cuts are for people", () => {
    expect([cutTo("abc", 3), cutTo("abcd", 3), cutTo("東京都", 4)]).toEqual(["abc", "ab…", "東…"]);
  });
});
