/** Three actors have written concurrently, and one side of a merge has two of their entries. */
import { deepStrictEqual as same } from "node:assert";
import { joinActor } from "../../src/causality/actor.ts";
import { merge } from "../../src/causality/siblings.ts";
import { type Scenes, scenariosOf } from "../planted/scenes.ts";

export function aMergeKeepsEveryActor(): void {
  const all = ["a", "b", "c"].map((node) => ({
    actor: joinActor(node.repeat(16), 1),
    counterMax: 1,
    values: [{ counter: 1, payload: node }],
  }));
  for (const [at, alone] of all.entries()) {
    const others = all.toSpliced(at, 1);
    same([merge([alone], others), merge(others, [alone])], [all, all]);
  }
}

export const NAMED_SCENES: Scenes = { siblings: scenariosOf([aMergeKeepsEveryActor]) };
