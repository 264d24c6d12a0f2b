/** A bad day on three real nodes, undone by the commands of "Undo a mistake" in docs/backup.md alone. */
// Needs real time.
import { expect, test } from "bun:test";
import { blocksOf, pageText, stepsOf } from "../harness/pages.ts";
import { until } from "../harness/until.ts";
import { expectExit, Site } from "./fixture.ts";

const section = /^## Undo a mistake$[^]*?^## /m.exec(pageText("docs/backup.md"))![0];
const RUNBOOK = blocksOf(section).flatMap(stepsOf);

test("a deploy damages 45 keys: a nightly backup leaves 15 wrong, and recovery points none", async () => {
  await using site = new Site();
  const cluster = await site.cluster("day");
  const stores = cluster.urls.map((url) => site.storeAt(url));
  const [store, nightly, points] = [stores[0]!, site.path("nightly"), site.path("points")];
  const write = async (from: number, count: number, value?: string) => {
    for (let at = from; at < from + count; at++) {
      const [via, path] = [stores[at % 3]!, `users/${at === 199 ? "ann" : at}`];
      await (value === undefined ? via.delete(path) : via.put(path, `${value} ${at}`));
    }
  };
  await write(0, 200, "night");
  await store.save(nightly);
  const service = store.start("snapshot", "save", points, "--every", "1s", "--keep", "14");
  site.defer(() => service.end("SIGKILL"));
  const lastPoint = async () =>
    /kind="point"\} (\S+)/.exec(await (await store.ask("GET /metrics")).text())![1];
  const nextPoints = async (count: number) => {
    for (let seen = 0; seen < count; seen++) {
      const before = await lastPoint();
      await until("a further point", lastPoint, (time) => time !== before);
    }
  };
  await nextPoints(1);

  await write(0, 50, "morning");
  await write(50, 10);
  await write(200, 20, "new");
  const good = await store.bodies("users");
  await nextPoints(2);
  const deployed = new Date().toISOString();
  await write(35, 15, "garbage");
  await write(100, 15, "garbage");
  await write(120, 10);
  await write(300, 5, "junk");
  await nextPoints(2);

  const wrongCount = async (via = store) => {
    const now = await via.bodies("users");
    return Object.keys({ ...good, ...now }).filter((key) => good[key] !== now[key]).length;
  };
  const follow = async (place: string, more: readonly string[] = []) => {
    for (const { command } of RUNBOOK) {
      const words = command.replace("s3://backups/hutch", place).replace("$DEPLOYED", deployed);
      const added = command.includes("restore") ? more : [];
      expectExit(await store.run(...words.split(" ").slice(1), ...added), 0);
    }
  };
  expect(await wrongCount()).toBe(45);
  await follow(points);
  for (const via of stores) expect(await wrongCount(via)).toBe(0);
  await follow(nightly, ["--changed-since", deployed]);
  expect(await wrongCount()).toBe(15);
});
