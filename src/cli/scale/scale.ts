/**
 * `hutch scale`: shows the recommended node count, or applies it, once or continuously.
 *
 *   --exec          a command of the user
 *   --kubernetes    the pods of a StatefulSet
 */
import { HutchError } from "../../base/errors.ts";
import type { ScaleQuestion } from "../../administration/scaling.ts";
import { connect } from "../console/connect.ts";
import { type Options, refusedOption, wholeNumber } from "../console/option-values.ts";
import { showView } from "../console/view.ts";
import {
  adviceLines,
  askAdvice,
  followAdvice,
  type Hand,
  NODES_MAX,
  questionFrom,
  windowFrom,
} from "./advice.ts";
import { CommandHand } from "./command-hand.ts";
import { StatefulSet } from "./kubernetes-api.ts";
import { KubernetesHand } from "./kubernetes-hand.ts";

/** A node that is busy may take its time, and so may the ones that it asks. */
const ANSWER_TIMEOUT_MS = 10_000;
const POD_API = "https://kubernetes.default.svc";

export async function scale(options: Options): Promise<void> {
  const hand = handFrom(options);
  const question = limitedQuestion(options, hand !== undefined);
  if (hand === undefined)
    return showView(options, (client) => askAdvice(client, question), adviceLines);
  const client = connect(options, ANSWER_TIMEOUT_MS);
  if (options["watch"] !== true) return hand.follow(await askAdvice(client, question));
  await followAdvice(() => client, question, hand);
}

/** A command that resizes needs explicit limits. */
function limitedQuestion(options: Options, isActing: boolean): ScaleQuestion {
  const limitOf = (name: "min" | "max", usual: number): number => {
    if (options[name] !== undefined) return wholeNumber(options, name, NODES_MAX);
    if (!isActing) return usual;
    throw new HutchError("usage", "Cannot resize a cluster without limits; pass --min and --max");
  };
  const [min, max] = [limitOf("min", 1), limitOf("max", NODES_MAX)];
  if (min > max) throw refusedOption(options, "min", `at most --max, which is ${max}`);
  return questionFrom(options, { min, max });
}

function handFrom(options: Options): Hand | undefined {
  const { exec, kubernetes } = options;
  if (exec !== undefined && kubernetes !== undefined)
    throw new HutchError(
      "usage",
      "Cannot take both --exec and --kubernetes; pass only one of them",
    );
  if (exec !== undefined) return commandHand(options);
  return kubernetes === undefined ? undefined : kubernetesHand(options);
}

function commandHand(options: Options): Hand {
  const command = String(options["exec"]);
  if (Bun.which(command) !== null) return new CommandHand(command);
  throw refusedOption(options, "exec", "a program, such as ./resize");
}

const STATEFUL_SET = /^statefulsets?\/([a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?)$/;
const NAMESPACE = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

function kubernetesHand(options: Options): Hand {
  const name = STATEFUL_SET.exec(String(options["kubernetes"]))?.[1];
  if (name === undefined) throw refusedOption(options, "kubernetes", "statefulset/NAME");
  const { kubernetesApi: api = POD_API, namespace = "" } = options;
  if (namespace !== "" && !NAMESPACE.test(String(namespace)))
    throw refusedOption(options, "namespace", "the name of one");
  if (!URL.canParse(String(api)) || !/^https?:/.test(String(api)))
    throw refusedOption(options, "kubernetesApi", "an address such as http://127.0.0.1:8001");
  const set = new StatefulSet({ api: String(api), name, namespace: String(namespace) });
  return new KubernetesHand(connect(options, ANSWER_TIMEOUT_MS), set, windowFrom(options));
}
