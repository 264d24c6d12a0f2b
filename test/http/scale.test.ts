import { expect, test } from "bun:test";
import type { ScaleQuestion } from "../../src/administration/scaling.ts";
import { fixture, jsonOf, problemOf } from "./fixture.ts";

const PATH = "GET /v1/cluster/scale";

test("/v1/cluster/scale asks with what the query says, and shows the advice", async () => {
  const { send, admin } = await fixture();
  const asked: ScaleQuestion[] = [];
  const { summary } = admin.scale;
  admin.scale.summary = (question) => (asked.push(question), summary(question));
  expect(await jsonOf(await send(`${PATH}?min=3&max=8&perNode=2000&window=5m`))).toEqual({
    ...{ nodes: 1, wanted: 3, load: 1.3, because: "busy", hold: "" },
    moves: { bytes: 10, seconds: 1 },
    of: [{ node: "n1", load: 1.3, weight: 1 }],
  });
  await jsonOf(await send(PATH));
  await jsonOf(await send(`${PATH}?maxChangeTime=6h`));
  expect(asked).toEqual([
    { min: 3, max: 8, perNode: 2000, windowMs: 300_000 },
    { min: 1, max: 1024, perNode: 0, windowMs: 1_800_000 },
    { min: 1, max: 1024, perNode: 0, windowMs: 1_800_000, changeMsMax: 21_600_000 },
  ]);
});

test.each([
  ["min=0", /"min"/],
  ["min=5&max=3", /from 5 to 3 nodes/],
  ["max=2000", /"max": want at most 1024/],
  ["perNode=0.5", /"perNode"/],
  ["window=5s", /"window": want at least 30/],
  ["window=2h", /"window": want at most 3600/],
  ["maxChangeTime=0", /"maxChangeTime"/],
  ["min=3&min=4", /"min"/],
  ["pernode=3", /perNode/],
])("/v1/cluster/scale?%s is refused", async (query, detail) => {
  const { send } = await fixture();
  const problem = await problemOf(await send(`${PATH}?${query}`), 400, "bad-request");
  expect(problem["detail"]).toMatch(detail);
});
