import { expect, test } from "bun:test";
import { EXCEPTIONS_MAX, Marker } from "../../../../src/cluster/whole-buckets/watching/marker.ts";

const node = (index: number): string => index.toString(16).padStart(16, "0");

test("a marker says for each node up to when its changes are told", () => {
  const marker = new Marker(2000, new Map([[node(1), 1000]]));
  expect(`${marker}`).toBe("2000;0000000000000001=1000");
  const parsed = Marker.parse(`${marker}`);
  expect([parsed.of(node(1)), parsed.of(node(2))]).toEqual([1000, 2000]);
});

test("a marker keeps the tag of its cluster", () => {
  for (const text of ["2000@0123abcd", `2000;${node(1)}=1000@0123abcd`]) {
    const parsed = Marker.parse(text);
    expect([parsed.of(node(2)), parsed.cluster, `${parsed}`]).toEqual([2000, "0123abcd", text]);
  }
});

test("with too many exceptions all nodes begin at the earliest time", () => {
  const behind = Array.from({ length: EXCEPTIONS_MAX + 1 }, (_, i) => [node(i), 500 + i] as const);
  expect(`${new Marker(2000, new Map(behind))}`).toBe("500");
  const full = new Marker(2000, new Map(behind.slice(1)));
  expect(`${Marker.parse(`${full}`)}`).toBe(`${full}`);
});

test.each([
  "",
  "x",
  "-1",
  "1;",
  "1;2=3",
  "1@",
  "1@0123abc",
  "1;00000000000000zz=3",
  `1${"0".repeat(15)}`,
])("%p is no marker", (text) => expect(() => Marker.parse(text)).toThrow("Cannot watch since"));
