/** The README and the manual show the headline's results, and the driver treats its contestants alike. */
import { expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ratesOf } from "../../bench/headline/rates.ts";
import { withHeadline, withReadmeTable } from "../../bench/headline/readme-block.ts";
import { readResults, writeResult } from "../../bench/headline/results.ts";
import { p99Of } from "../../bench/headline/tail.ts";
import { suite } from "../../bench/suites/headline.ts";
import { Driver } from "../../bench/support/driver.ts";
import { highestRate } from "../../bench/support/highest-rate.ts";
import { ratios } from "../../scripts/manual/draw-ratios.ts";
import { Tally } from "../../src/load/tally.ts";
import { pageText } from "../harness/pages.ts";

const headlines = readResults("results.json");
const oneNodes = readResults("one-node.json");
const [results] = headlines;
const [oneNode] = oneNodes;
const readme = pageText("README.md");
const manual = pageText("docs/reference/figures.md");

test("the manual's table and chart have the results of every row on every processor", () => {
  expect(headlines).not.toBeEmpty();
  for (const { rows } of headlines)
    expect([...new Set(rows.map(({ name }) => name))]).toEqual(suite.rows);
  expect(suite.rows.length).toBeLessThanOrEqual(8);
  expect(manual).toBe(withHeadline(manual, headlines, oneNodes));
  expect(manual).toContain("(../images/ratios.svg)");
  expect(pageText("docs/images/ratios.svg")).toBe(ratios(headlines).toString());
});

test("the README's table has one processor, and admits a smoke run", () => {
  expect(readme).toBe(withReadmeTable(readme, headlines));
  expect(readme).toBe(withReadmeTable(readme, [{ ...results, processor: "A" }, ...headlines]));
  expect(readme.match(/hutch on /g)).toHaveLength(1);
  expect(readme).toContain("(docs/reference/figures.md)");
  const smokeRuns = headlines.map((each) => ({ ...each, isSmokeRun: true }));
  expect(withReadmeTable(readme, smokeRuns)).toContain("a smoke run");
  expect(() => withReadmeTable(readme, [])).toThrow("Cannot find the results");
});

test("a run replaces the result of its own processor and bench, and no other", async () => {
  const root = mkdtempSync(join(tmpdir(), "hutch-headline-"));
  using _removed = { [Symbol.dispose]: () => rmSync(root, { recursive: true }) };
  const write = (processor, rate) =>
    writeResult("one-node.json", { ...oneNode, processor, rate }, root);
  await writeResult("results.json", { ...results, processor: "B(R) 2/3" }, root);
  await write("B(R) 2/3", 1);
  await write("A", 2);
  await write("B(R) 2/3", 3);
  expect(readResults("one-node.json", root).map(({ rate }) => rate)).toEqual([2, 3]);
  expect(readResults("results.json", root)).toEqual([{ ...results, processor: "B(R) 2/3" }]);

  // The committed files lie where the next run on their processor writes.
  for (const [file, stored] of [
    ["results.json", headlines],
    ["one-node.json", oneNodes],
  ])
    for (const result of stored) {
      const path = (await writeResult(file, result, root)).slice(root.length);
      expect(JSON.parse(pageText(`bench/headline/measured${path}`))).toEqual(result);
    }
});

test("a cell is the median, with the range of three runs, and the caption admits a smoke run and failed calls", () => {
  const hutch = { figures: [9, 1, 2], calls: 100, failed: 3 };
  const etcd = { figures: [7, 8, 8, 8, 9], calls: 100, failed: 0 };
  const other = {
    ...results,
    isSmokeRun: false,
    rows: [{ what: "wait", unit: "ms", hutch, etcd }],
  };
  const page = withHeadline(manual, [other], [{ ...oneNode, isSmokeRun: false }]);
  expect(page).toContain("| wait | 2.00 (1.00 to 9.00) ms | 8.00 ms |");
  expect(page).toContain("hutch failed 3 of 100 calls");
  expect(page).not.toContain("smoke run");
  expect(withHeadline(manual, [{ ...other, isSmokeRun: true }], [])).toContain("a smoke run");
  expect(ratios([other]).toString()).toContain(">4.00x<");
});

test("each processor has its own columns and bars, also if it lacks a row", () => {
  const measured = (figure) => ({ figures: [figure], calls: 1, failed: 0 });
  const row = (name, hutch, etcd) => ({
    name,
    what: name,
    unit: "a second",
    hutch: measured(hutch),
    etcd: measured(etcd),
  });
  const both = [
    { ...results, processor: "A", rows: [row("get", 2, 1)] },
    { ...results, processor: "B(R)", rows: [row("get", 9, 3), row("put", 4, 8)] },
  ];
  const page = withHeadline(manual, both, oneNodes);
  expect(page).toMatch(/hutch on A \| etcd [^|]+\| hutch on B \| etcd /);
  expect(page).toContain("| get | 2/s | 1/s | 9/s | 3/s |\n| put |  |  | 4/s | 8/s |");
  expect(ratios(both).toString()).toMatch(/>A<[^]*>2.00x<[^]*>B<[^]*>3.00x<[^]*>0.50x</);
});

test("the protocols of hutch share a line, also beside a result that has only one", () => {
  const measured = (figure) => ({ figures: [figure], calls: 1, failed: 0 });
  const row = { name: "get", what: "get", unit: "a second", etcd: measured(2) };
  const rows = ["HTTP/1.1", "HTTP/2"].map((part, index) => ({
    ...row,
    part,
    hutch: measured(4 + index),
  }));
  const both = [
    { ...results, rows: [{ ...row, hutch: measured(3) }] },
    { ...results, rows },
  ];
  const page = withHeadline(manual, both, oneNodes);
  expect(page).toContain("| get, HTTP/1.1 and HTTP/2 | 3/s (HTTP/1.1) | 2/s | 4 and 5/s | 2/s |");
  expect(page).toContain("over HTTP/1.1 unless a row names HTTP/2");
  expect(ratios(both).toString()).toMatch(/HTTP\/1.1<[^]*>2.00x<[^]*HTTP\/2<[^]*>2.50x</);
});

test("the p99s of reads and of writes share a line, and each has a bar", () => {
  const tally = new Tally();
  tally.latencies.read.record(2);
  expect(() => p99Of("hutch", tally, "write")).toThrow("no write");
  tally.latencies.write.record(4);
  tally.problem("overloaded");
  const etcd = { figures: [8], calls: 2, failed: 0 };
  const rows = ["read", "write"].map((kind) => {
    const hutch = p99Of("hutch", tally, kind);
    return { name: "tail", what: "p99", part: `${kind}s`, unit: "ms", hutch, etcd };
  });
  const page = withHeadline(manual, [{ ...results, rows }], oneNodes);
  expect(page).toContain("| p99, reads and writes | 2.00 and 4.00 ms | 8.00 and 8.00 ms |");
  expect(page.match(/hutch failed 1 of 3 calls/g)).toHaveLength(1);
  expect(ratios([{ ...results, rows }]).toString()).toMatch(
    /reads<[^]*>4.00x<[^]*writes<[^]*>2.00x</,
  );
  tally.problem("wrong body");
  expect(() => p99Of("hutch", tally, "read")).toThrow("wrong body");
});

test("the rate of one node has its own commit, and admits a smoke run or that no rate held", () => {
  const pageWith = (fields) => withHeadline(manual, headlines, [{ ...oneNode, ...fields }]);
  expect(pageWith({ rate: 4321, bareRate: 6000, commit: "0123abcd" })).toMatch(
    /up to 4,321 .*`0123abcd`.*6,000/,
  );
  expect(pageWith({ rate: 0 })).toContain("at none of the rates tried");
  expect(pageWith({ isSmokeRun: true })).toContain("a smoke run");
});

test.each([
  [1000, 880, 1000],
  [50, 0, 0],
])("a search finds a limit of %d requests a second", async (limit, least, most) => {
  using _quiet = spyOn(console, "log").mockImplementation(() => undefined);
  const rates = new Map();
  const held = await highestRate("hutch", 6000, 1, async (rate) => {
    const tally = new Tally();
    for (let call = 0; call < rate; call++)
      tally.latencies[call % 6 === 0 ? "write" : "read"].record(
        rate > limit && call % 60 === 0 ? 11 : 1,
      );
    rates.set(tally, rate);
    return tally.end();
  });
  expect(rates.get(held) ?? 0).toBeWithin(least, most + 1);
});

test("a rate fails for one wrong response, many errors or an empty round", () => {
  const rounds = (problem, count) => {
    const tally = new Tally();
    for (let call = 0; call < 1000; call++) tally.latencies.read.record(1);
    tally.problem(problem, count);
    return [tally.end()];
  };
  expect(ratesOf("hutch", rounds("overloaded", 20))).toMatchObject({ calls: 1020, failed: 20 });
  expect(() => ratesOf("hutch", rounds("connection lost", 20))).toThrow("failed 20 of 1020");
  expect(() => ratesOf("hutch", rounds("wrong body", 1))).toThrow("wrong body");
  expect(() => ratesOf("hutch", [new Tally().end()])).toThrow("no call");
});

test("contestants get the same warm-up, and take turns", async () => {
  const driver = new Driver(suite, ["--quick", "--warmup", "1.5", "--rounds", "2"]);
  const turns = [];
  const take = async (name, seconds) => turns.push(`${name} ${seconds}`);
  await driver.warmUp(["a", "b"], take);
  await driver.inRounds(["a", "b"], take);
  expect(turns.join()).toBe("a 0.75,b 0.75,b 0.75,a 0.75,a 1,b 1,b 1,a 1");
  expect([driver.isStandard, new Driver(suite, []).isStandard]).toEqual([false, true]);
});

test.each(["--base", "--against", "--beside"])("%s names the baseline", (option) => {
  const driver = new Driver({ ...suite, defaults: { base: "" } }, [option, "abc"]);
  expect(driver.text("base")).toBe("abc");
});
