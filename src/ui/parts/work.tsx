/** The state of an action started by a click: whether it is running, its last result, and a way to retry. */
import { useState } from "preact/hooks";
import { isUncertain, uncertainWords, wordsOf } from "../api.ts";
import { Button } from "./button.tsx";

export interface Work {
  readonly isBusy: boolean;
  /** The message of the last run; "" if it failed or had none. */
  readonly done: string;
  readonly failed: string;
  readonly run: (act: () => Promise<unknown>) => Promise<void>;
}

/** @param onEnd also where it failed: something may have been done */
export function useWork(onEnd: () => void, failureWords = wordsOf): Work {
  const [state, setState] = useState({ isBusy: false, done: "", failed: "" });
  const run = async (act: () => Promise<unknown>): Promise<void> => {
    setState({ isBusy: true, done: "", failed: "" });
    try {
      const said = await act();
      setState({ isBusy: false, done: typeof said === "string" ? said : "", failed: "" });
    } catch (thrown) {
      setState({ isBusy: false, done: "", failed: failureWords(thrown) });
    } finally {
      onEnd();
    }
  };
  return { ...state, run };
}

/** For actions that change something, whose outcome may be unknown. */
export function useChanging(onEnd: () => void): Work {
  return useWork(onEnd, (thrown) =>
    isUncertain(thrown) ? uncertainWords(thrown) : wordsOf(thrown),
  );
}

export interface FailureProps {
  /** Nothing is shown where they are empty. */
  readonly words: string;
  readonly onAgain?: () => void;
}

export function Failure({ words, onAgain }: FailureProps) {
  if (words === "") return null;
  return (
    <p class="notice is-bad" role="alert">
      {words} {onAgain !== undefined && <Button onClick={onAgain}>Try again</Button>}
    </p>
  );
}
