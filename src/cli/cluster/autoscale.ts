/** `hutch cluster --autoscale 3..8`: the cluster in the foreground grows and shrinks by itself, as the nodes advise. */
import { HutchError } from "../../base/errors.ts";
import type { ScaleQuestion } from "../../administration/scaling.ts";
import type { Options } from "../console/option-values.ts";
import { followAdvice, questionFrom } from "../scale/advice.ts";
import { LOCAL_NODES_MAX } from "./cluster-plan.ts";
import type { LocalCluster } from "./local-cluster.ts";

const RANGE = /^(\d{1,2})(?:\.\.|-)(\d{1,2})$/;
/** A node that starts alone has no seeds, and stays alone. */
const NODES_MIN = 2;

/** `undefined` without `--autoscale`. @throws HutchError `bad-config` */
export function autoscaleFrom(options: Options): ScaleQuestion | undefined {
  const { autoscale } = options;
  if (autoscale === undefined) return undefined;
  const [, min = 0, max = 0] = (RANGE.exec(String(autoscale)) ?? []).map(Number);
  if (min >= NODES_MIN && max >= min && max <= LOCAL_NODES_MAX)
    return questionFrom(options, { min, max });
  throw new HutchError(
    "bad-config",
    `Cannot use --autoscale "${String(autoscale)}": want two numbers from ${NODES_MIN} to ` +
      `${LOCAL_NODES_MAX}, such as 3..8`,
  );
}

/** The previous number of nodes, clamped to the limits. */
export function nodesWithin({ min, max }: ScaleQuestion, known: number | undefined): number {
  return Math.min(max, Math.max(min, known ?? min));
}

/** Settles when the cluster stops. */
export async function autoscale(
  cluster: LocalCluster,
  question: ScaleQuestion,
  resize: (count: number) => Promise<void>,
): Promise<void> {
  await followAdvice(() => cluster.client(), question, {
    isOver: () => cluster.isStopping,
    async follow({ nodes, wanted }) {
      if (wanted !== nodes) await resize(wanted);
    },
  });
}
